// Package hostile is for the fuzz tests of decoders: it holds what bytes of a stranger,
// or of a damaged disk, may cost.
package hostile

import (
	"runtime"
	"testing"
)

// Factor is how many bytes of memory a byte of input may cost. A list costs the size of
// its element for each byte, as an element takes at least one; a length that is claimed
// and not there costs nothing.
const Factor = 512

// Slack is what any decoding may cost, however short its input.
const Slack = 64 << 10

// Bounded calls decode, which reads size bytes, and fails the test if it allocates more
// than Factor times that plus Slack. The least of three calls counts, because other
// goroutines of the process allocate too. Under the race detector it only calls decode.
func Bounded(t testing.TB, size int, decode func()) {
	t.Helper()
	if !measurable {
		decode()
		return
	}
	limit := uint64(size)*Factor + Slack
	least := ^uint64(0)
	for range 3 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		decode()
		runtime.ReadMemStats(&after)
		if least = min(least, after.TotalAlloc-before.TotalAlloc); least <= limit {
			return
		}
	}
	t.Fatalf("%d bytes of input made %d bytes of memory, more than %d", size, least, limit)
}
