package machine

import (
	"bytes"
	"flag"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

var tableSize = flag.Int("size", 1_000_000, "records in each table of BenchmarkView")

// holdTimer is a Locker that measures the longest time for which it was held.
type holdTimer struct {
	since   time.Time
	longest time.Duration
}

func (h *holdTimer) Lock()   { h.since = time.Now() }
func (h *holdTimer) Unlock() { h.longest = max(h.longest, time.Since(h.since)) }

func memory() (s runtime.MemStats) {
	runtime.GC()
	runtime.ReadMemStats(&s)
	return s
}

// BenchmarkView encodes and loads a state with one large table. It reports the longest time for which
// no entry could be applied, and all that the view allocates as a share of the state.
func BenchmarkView(b *testing.B) {
	for _, large := range largeTables {
		b.Run(large.name, func(b *testing.B) {
			empty, n := memory(), uint64(*tableSize)
			f := newTables(b)
			f.do(command.OpBounds, &command.Bounds{
				Sessions: n + 1, OnceKeys: n, OnceBytes: 1 << 40, Finished: n, AllKept: 1 << 40, Keys: n, Counters: n, Fences: n, Buckets: n, Requests: n,
			})
			for i := range *tableSize {
				large.add(f, tableName(i))
			}
			full := memory()

			lock, began := &holdTimer{}, time.Now()
			view := f.m.Freeze()
			frozen := time.Since(began)
			require.NoError(b, view.Encode(lock, func(int64) error { return nil }, func([]byte) error { return nil }))
			encoded := time.Since(began)
			allocated := memory().TotalAlloc - full.TotalAlloc

			state := f.m.Encode()
			runtime.GC() // f is not used any more
			began = time.Now()
			_, err := Load(bytes.NewReader(state), int64(len(state)))
			require.NoError(b, err)

			b.ReportMetric(0, "ns/op")
			b.ReportMetric(time.Since(began).Seconds(), "load-s")
			b.ReportMetric(encoded.Seconds(), "encode-s")
			b.ReportMetric(max(frozen, lock.longest).Seconds()*1e3, "pause-ms")
			b.ReportMetric(float64(full.HeapAlloc-empty.HeapAlloc)/(1<<20), "state-MiB")
			b.ReportMetric(100*float64(allocated)/float64(full.HeapAlloc-empty.HeapAlloc), "extra-%")
		})
	}
}

// BenchmarkFreeze measures the part of a snapshot during which no entry is applied, at the default limit of
// queues, each with a task and with workers.
func BenchmarkFreeze(b *testing.B) {
	const workers = 10
	f := newTables(b)
	for i := range workers {
		f.owner = command.SessionID(f.do(command.OpOpenSession, &command.OpenSession{Node: tableName(i), TTL: 3600 * second}).N)
		for q := range int(defaultBounds.Queues) {
			f.do(command.OpWant, &command.Want{Queue: tableName(q), N: 1})
			if i == workers-1 {
				f.do(command.OpSubmit, &command.Submit{Queue: tableName(q), Tasks: []command.TaskSpec{{}}})
			}
		}
	}
	b.ReportAllocs()
	for b.Loop() {
		f.m.Freeze().Release(&holdTimer{})
	}
}
