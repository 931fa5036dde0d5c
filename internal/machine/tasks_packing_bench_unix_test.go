//go:build unix

package machine

import (
	"runtime"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/codec"
)

// BenchmarkBacklog reports what half a million tasks of each kind cost: the heap of one with its payload of 100
// bytes, the CPU time of a garbage collection, and the CPU time to submit, snapshot and run one. It has no ops, so run
// it with -benchtime 1x.
func BenchmarkBacklog(b *testing.B) {
	const tasks = 500_000
	for _, kind := range backlogKinds {
		b.Run(kind.name, func(b *testing.B) {
			before := heapStats()
			l := newBacklogLoad(b, kind)
			b.ReportMetric(cpuTime(b, func() { l.fill(tasks) })/tasks, "ns/submit")

			after := heapStats()
			b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/tasks, "B/task")
			b.ReportMetric(float64(after.HeapObjects-before.HeapObjects)/tasks, "objects/task")
			b.ReportMetric(min(cpuTime(b, runtime.GC), cpuTime(b, runtime.GC), cpuTime(b, runtime.GC))/1e6, "ms/collection")

			b.ReportMetric(cpuTime(b, func() {
				require.NoError(b, l.m.Freeze().Encode(codec.Unshared{}, func(int64) error { return nil }, func([]byte) error { return nil }))
			})/tasks, "ns/snapshot")
			b.ReportMetric(cpuTime(b, func() { require.Equal(b, tasks, l.drain()) })/tasks, "ns/run")
			b.ReportMetric(0, "ns/op")
		})
	}
}

func heapStats() (m runtime.MemStats) {
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m
}

// cpuTime returns the nanoseconds that the process uses during work.
func cpuTime(tb testing.TB, work func()) float64 {
	used := func() int64 {
		var r syscall.Rusage
		require.NoError(tb, syscall.Getrusage(syscall.RUSAGE_SELF, &r))
		return r.Utime.Nano() + r.Stime.Nano()
	}

	before := used()
	work()
	return float64(used() - before)
}
