package soak

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

// Summary describes the results and latencies of each kind of event, and the resource use of one process over time.
func (h *History) Summary(proc string) string {
	var text strings.Builder
	fmt.Fprintf(&text, "%-11s %7s %7s %9s %7s %8s %8s\n", "", event.OK, event.Refused, event.NoEffect, event.Unknown, "median", "p99")
	for _, kind := range slices.Sorted(maps.Keys(h.byKind)) {
		count := map[event.Result]int{}
		var took []time.Duration
		for _, e := range h.byKind[kind] {
			count[e.Result]++
			took = append(took, (e.End - e.Start).Round(time.Millisecond))
		}
		slices.Sort(took)
		fmt.Fprintf(&text, "%-11s %7d %7d %9d %7d %8v %8v\n", kind, count[event.OK], count[event.Refused],
			count[event.NoEffect], count[event.Unknown], took[len(took)/2], took[len(took)*99/100])
	}
	samples := group(h.ok(event.Status), byProc)[proc]
	for part := range slices.Chunk(samples, len(samples)/8+1) {
		e := part[len(part)-1]
		fmt.Fprintf(&text, "%s after %v: term %d, %d KiB of heap, %d goroutines, %d open files\n",
			proc, e.End.Round(time.Second), e.Status.Term, e.Status.HeapBytes>>10, e.Status.Goroutines, e.Status.Files)
	}
	return text.String()
}
