package scale

import (
	"fmt"
	"runtime"
	"runtime/metrics"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
)

// shortestTTL is the shortest lease at LAN pace.
const shortestTTL = 3 * time.Second

// observed is what a bystander noticed while something else ran.
type observed struct {
	took      time.Duration
	longest   time.Duration // of its lock and unlock calls
	leaseLost bool
	peakHeap  int64 // the most that the heap of the process grew, garbage included
}

// witness runs fn while a bystander locks and unlocks every 5 ms, and holds another lock under the
// shortest lease. The bystander is at the voter after the leader.
func (c *cluster) witness(fn func()) observed { return c.witnessUntil(fn, false) }

// witnessUntil is witness. With restore, the bystander stops at the last piece of a restore, which ends
// all sessions: a round of lock and unlock counts only if the next round gets the next token.
func (c *cluster) witnessUntil(fn func(), restore bool) (o observed) {
	n := c.at(c.leader() + 1)
	name := fmt.Sprint("witness/", time.Now().UnixNano())
	before := liveHeap()
	short, err := n.Session(c.ctx, shortestTTL)
	require.NoError(c.tb, err)
	held, err := n.Mutex(name+"/held").Lock(c.ctx, lock.WithSession(short))
	require.NoError(c.tb, err)

	var failed error
	over := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		var last *lock.Hold
		var pending time.Duration
		var lost bool
		for failed == nil {
			from := time.Now()
			var h *lock.Hold
			h, failed = n.Mutex(name).Lock(c.ctx)
			locked := time.Now()
			if restore && (failed != nil || last != nil && h.Token() != last.Token()+1) {
				return
			}
			o.longest, o.leaseLost = max(o.longest, pending), lost
			if last = h; failed == nil {
				failed = h.Unlock(c.ctx)
			}
			if pending, lost = max(locked.Sub(from), time.Since(locked)), !held.Valid(); !restore {
				o.longest = max(o.longest, pending)
			}
			o.peakHeap = max(o.peakHeap, heapInUse()-before)
			select {
			case <-over:
				return
			case <-time.After(5 * time.Millisecond):
			}
		}
	})
	func() {
		defer wg.Wait()
		defer close(over)
		from := time.Now()
		fn()
		o.took = time.Since(from)
	}()
	if !restore {
		o.leaseLost = failed != nil || !held.Valid()
	}
	_ = short.Close(c.ctx) // it may have expired
	return o
}

// report adds the figures to a benchmark's line, each under the prefix what.
func (o observed) report(b *testing.B, what string) {
	lost := 0.0
	if o.leaseLost {
		lost = 1
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(o.took.Seconds(), what+"-s")
	b.ReportMetric(o.longest.Seconds()*1e3, what+"-longest-lock-ms")
	b.ReportMetric(lost, what+"-leases-lost")
	b.ReportMetric(mib(o.peakHeap), what+"-extra-MiB")
}

// liveHeap collects the garbage and returns the bytes that are left.
func liveHeap() int64 {
	runtime.GC()
	return heapInUse()
}

func heapInUse() int64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}

func mib(bytes int64) float64 { return float64(bytes) / (1 << 20) }
