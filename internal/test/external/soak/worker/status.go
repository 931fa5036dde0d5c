//go:build linux

package main

import (
	"context"
	"os"
	"runtime"
	"runtime/metrics"
	"time"

	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

func startStatus(ctx context.Context, w *worker) {
	w.observe(ctx, time.Second, func(ctx context.Context) {
		start := now()
		s, err := w.node.Status(ctx)
		if err != nil {
			return // the node has closed
		}
		if s.Err != nil {
			fail("the replica stopped", s.Err)
		}
		heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(heap)
		files, _ := os.ReadDir("/proc/self/fd") // only for the summary
		record(event.Event{Kind: event.Status, Start: start, Status: &event.NodeStatus{
			Leader: s.Leader, Voters: len(s.Voters), Standbys: len(s.Standbys), Superseded: len(s.Superseded),
			Tolerates: s.Tolerates, Term: s.Term, Applied: s.Applied, Hash: s.Hash,
			Goroutines: runtime.NumGoroutine(), Files: len(files), HeapBytes: heap[0].Value.Uint64(),
		}})
	})
}
