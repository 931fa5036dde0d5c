package machine

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

func (r *timedRig) resizeSemaphore(name string, permits uint64) {
	require.Equal(r.t, command.OK, r.do(command.OpResize, &command.Resize{Name: name, First: 10, Permits: permits}).Code)
}

// useSemaphore takes and returns all 10 permits, and reports whether they were granted.
func (r *timedRig) useSemaphore(name string) bool {
	res := r.do(command.OpAcquire, &command.Acquire{Space: command.SpaceSemaphore, Name: name, Limit: 10, Permits: 10})
	if res.Code == command.OK {
		r.do(command.OpRelease, &command.Release{Space: command.SpaceSemaphore, Name: name, Target: r.seq, Token: res.Token})
	}
	return res.Code == command.OK
}

func TestAnIdleSemaphoreKeepsItsSizeFromVersion5(t *testing.T) {
	t.Parallel()
	for v, kept := range map[uint64]int{version.Fourth: 0, version.Fifth: 2} {
		r := newTimedRig(t, version.Fourth)
		r.do(command.OpBounds, &command.Bounds{Idle: 2})
		r.resizeSemaphore("before", 2)
		r.apply(command.Cmd{Op: command.OpVersion}, &command.SetVersion{To: v})
		r.resizeSemaphore("after", 2)
		r.resizeSemaphore("reverted", 2)
		r.resizeSemaphore("reverted", 10)
		for i := range 10 {
			require.True(t, r.useSemaphore(fmt.Sprint(i)))
		}
		r.pass(time.Second)
		require.Equal(t, 2+kept, countNames(r.m, command.SpaceSemaphore))
		require.Equal(t, kept == 0, r.useSemaphore("before"))
		require.Equal(t, kept == 0, r.useSemaphore("after"))
	}
}

func TestARestoreResizesASemaphoreUnlessItWasResizedHere(t *testing.T) {
	t.Parallel()
	for _, v := range []uint64{version.Fourth, version.Fifth} {
		source, r := newTimedRig(t, v), newTimedRig(t, v)
		for _, name := range []string{"unknown", "used", "resized"} {
			source.resizeSemaphore(name, 2)
		}
		require.True(t, r.useSemaphore("used"))
		r.resizeSemaphore("resized", 20)
		r.restore(source)
		require.False(t, r.useSemaphore("unknown"))
		require.Equal(t, v == version.Fourth, r.useSemaphore("used"))
		require.True(t, r.useSemaphore("resized"))
	}
}
