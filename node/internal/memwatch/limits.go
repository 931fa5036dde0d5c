package memwatch

import (
	"os"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"time"
)

const (
	rereadAfter = 30 * time.Second // a container can be resized while it runs
	noLimit     = 1 << 53          // the runtime and the kernel report huge numbers instead of none
)

// Host reads the memory limits of this process.
type Host struct{ last atomic.Pointer[reading] }

type reading struct {
	container int64
	at        time.Time
}

// Limits returns the container's limit and GOMEMLIMIT. Each is 0 if there is none or it cannot be read.
func (h *Host) Limits() (container, goLimit int64) {
	r := h.last.Load()
	if r == nil || time.Since(r.at) >= rereadAfter {
		r = &reading{at: time.Now()}
		if runtime.GOOS == "linux" {
			r.container = cgroupLimit(os.DirFS("/"))
		}
		h.last.Store(r)
	}

	if n := debug.SetMemoryLimit(-1); n < noLimit {
		goLimit = n
	}
	return r.container, goLimit
}
