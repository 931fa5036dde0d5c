package node_test

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
)

// sample is durations of single events, of which the middle and the tail count.
type sample []time.Duration

func (s sample) report(b *testing.B, what string) {
	slices.Sort(s)
	at := func(share float64) float64 {
		return s[min(int(share*float64(len(s))), len(s)-1)].Seconds() * 1000
	}
	b.ReportMetric(at(0.50), "ms-p50-"+what)
	b.ReportMetric(at(0.99), "ms-p99-"+what)
}

// BenchmarkFormation is three empty nodes that find one another by gossip, from the
// first Start to the first acknowledged write; one op is one cluster.
func BenchmarkFormation(b *testing.B) {
	var took sample
	for range b.N {
		began := time.Now()
		nodes, _ := real(b, 3, nil)
		_, err := nodes[0].KV("").Put(b.Context(), "k", nil)
		require.NoError(b, err)
		took = append(took, time.Since(began))
		for i, n := range nodes {
			require.NoError(b, n.Close())
			nodes[i] = nil
		}
	}
	took.report(b, "formed")
}

// BenchmarkFormationWithoutDisks measures how long three listed nodes without directories or a backup
// store take from the first Start until all are ready. One op is one cluster.
func BenchmarkFormationWithoutDisks(b *testing.B) {
	var took sample
	for range b.N {
		began := time.Now()
		nodes, _ := real(b, 3, func(_ int, c *node.Config) { c.Dir = "" })
		took = append(took, time.Since(began))
		for i, n := range nodes {
			require.NoError(b, n.Close())
			nodes[i] = nil
		}
	}
	took.report(b, "ready")
}

// BenchmarkWatch is one put at a time on one node, watched on another: from the begin
// of the put until its writer and its watcher are told. One op is one put.
func BenchmarkWatch(b *testing.B) {
	nodes := cluster(b)
	ctx, cancel := context.WithCancel(b.Context())
	var wg sync.WaitGroup
	told := make(chan time.Time, 1)
	synced := make(chan struct{})
	begin := sync.OnceFunc(func() { close(synced) })
	wg.Go(func() {
		for c, err := range nodes[1].KV("").Watch(ctx, "watched") {
			switch {
			case err != nil:
				return
			case c.Kind == kv.Put:
				told <- time.Now()
			default:
				begin()
			}
		}
	})
	<-synced
	var puts, watches sample
	value := make([]byte, 256)
	for b.Loop() {
		began := time.Now()
		_, err := nodes[0].KV("").Put(ctx, "watched", value)
		require.NoError(b, err)
		puts = append(puts, time.Since(began))
		watches = append(watches, (<-told).Sub(began))
	}
	puts.report(b, "written")
	watches.report(b, "told")
	cancel()
	wg.Wait()
}

// BenchmarkSessions is what it costs to keep 10 000 sessions of one node alive, for their
// owner and three voters together; one op is one second. Take off what it is without them.
func BenchmarkSessions(b *testing.B) {
	for _, c := range []struct {
		n   int
		ttl time.Duration
	}{{0, 0}, {10_000, 10 * time.Second}, {10_000, time.Minute}} {
		b.Run(fmt.Sprintf("sessions=%d/ttl=%v", c.n, c.ttl), func(b *testing.B) {
			nodes := cluster(b)
			var wg sync.WaitGroup
			for w := range 64 {
				wg.Go(func() {
					for i := w; i < c.n; i += 64 {
						if _, err := nodes[0].Session(b.Context(), c.ttl); err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			wg.Wait()
			second := time.NewTicker(time.Second)
			defer second.Stop()
			b.ResetTimer()
			used, began := cpu(), time.Now()
			for range b.N {
				<-second.C
			}
			b.ReportMetric(100*(cpu()-used).Seconds()/time.Since(began).Seconds(), "%-of-one-core")
		})
	}
}

// memory is the heap in use and the stacks of this process in MiB.
func memory() float64 {
	inUse, _ := heap()
	return inUse
}

// heap is memory, and the same without the holes between what lives, which later objects fill.
func heap() (inUse, live float64) {
	runtime.GC()
	runtime.GC() // what finalizers let go in the first
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapInuse+m.StackInuse) / (1 << 20), float64(m.HeapAlloc+m.StackInuse) / (1 << 20)
}

// BenchmarkIdleMemory is the memory of one of three nodes that hold nothing. It has no ops.
func BenchmarkIdleMemory(b *testing.B) {
	before := memory()
	nodes := cluster(b)
	b.ReportMetric((memory()-before)/float64(len(nodes)), "MiB/node")
}

// BenchmarkHeldLocks is the memory of 100 000 locks that a fourth node holds: on the three
// that vote, and its own. It has no ops.
func BenchmarkHeldLocks(b *testing.B) {
	nodes, _ := real(b, 4, func(i int, c *node.Config) { c.Expect, c.NonVoter, c.SessionTTL = 3, i == 3, 10*time.Minute })
	take := func(from, to int) []*lock.Hold {
		holds := make([]*lock.Hold, to-from)
		var wg sync.WaitGroup
		for w := range 256 {
			wg.Go(func() {
				for i := w; i < len(holds); i += 256 {
					h, err := nodes[3].Mutex(fmt.Sprintf("invoice/%06d", from+i)).Lock(b.Context())
					if err != nil {
						b.Error(err)
						return
					}
					holds[i] = h
				}
			})
		}
		wg.Wait()
		return holds
	}
	warm := take(100_000, 110_000) // buffers and logs have their size
	empty, emptyLive := heap()
	goroutines := runtime.NumGoroutine()
	holds := take(0, 100_000)
	all, allLive := heap()
	b.ReportMetric(float64(runtime.NumGoroutine()-goroutines), "more-goroutines")
	runtime.KeepAlive(holds)
	runtime.KeepAlive(warm)
	holds, warm = nil, nil
	require.NoError(b, nodes[3].Close())
	nodes[3] = nil
	rest, restLive := heap() // the cluster has all of it until the session expires
	own, ownLive := (all-rest)/1.1, (allLive-restLive)/1.1
	b.ReportMetric(own, "MiB-of-holder")
	b.ReportMetric(all-empty-own, "MiB-of-3-voters")
	b.ReportMetric(allLive-emptyLive-ownLive, "MiB-live-of-3-voters")
}
