// Package sizing relates the limit memory_bytes to the memory of a replica, by the rule in
// docs/operate/memory.md. It does no I/O. The log, the metrics and the doctor share it, so they agree.
package sizing

import (
	"fmt"
	"strconv"
)

const mib = 1 << 20

// Values of memory_bytes that the state machine defines.
const (
	Minimum = 64 * mib
	Unset   = 1 << 40 // the default, which cannot be told from a limit of that size
)

// Format writes a size without rounding it, in a form that "clatter limits set" reads. GOMEMLIMIT
// accepts that form too if n is a whole number of MiB.
func Format(n int64) string {
	for _, unit := range []struct {
		name  string
		bytes int64
	}{{"GiB", 1 << 30}, {"MiB", mib}, {"GB", 1e9}, {"MB", 1e6}} {
		if n > 0 && n%unit.bytes == 0 {
			return fmt.Sprintf("%d%s", n/unit.bytes, unit.name)
		}
	}
	return strconv.FormatInt(n, 10)
}

// SetCommand returns the command line that sets memory_bytes.
func SetCommand(limit int64) string { return "clatter limits set memory_bytes " + Format(limit) }

// Fills reports whether a state of that size may have new tasks refused under a limit.
func Fills(state, limit int64) bool { return state > limit/100*72 }

// RoomFor returns a limit under which a state can still grow by almost half.
func RoomFor(state int64) int64 { return max(Minimum, roundUp(2*state)) }

// JustAbove returns about the lowest limit that a state does not fill.
func JustAbove(state int64) int64 { return roundUp(state / 70 * 100) }
