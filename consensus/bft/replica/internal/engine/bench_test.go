package engine

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const valueBytes = 64

type putFunc func(ctx context.Context, key string) error

// newStock starts the cluster to compare with, if the build has the tag "stock".
var newStock func(testing.TB) putFunc

// drive makes n writes from some callers, and returns the rate and the sorted latencies.
func drive(b *testing.B, put putFunc, callers, n int) (float64, []time.Duration) {
	latencies := make([]time.Duration, n)
	var next atomic.Int64
	var wg sync.WaitGroup
	began := time.Now()
	for caller := range callers {
		wg.Go(func() {
			key := fmt.Sprint("key", caller)
			for i := next.Add(1) - 1; i < int64(n); i = next.Add(1) - 1 {
				ctx, cancel := context.WithTimeout(b.Context(), patience)
				start := time.Now()
				assert.NoError(b, put(ctx, key))
				latencies[i] = time.Since(start)
				cancel()
			}
		})
	}
	wg.Wait()
	rate := float64(n) / time.Since(began).Seconds()
	slices.Sort(latencies)
	return rate, latencies
}

func (c *cluster) writer() putFunc {
	store, value := c.dial("alice").KV(""), make([]byte, valueBytes)
	c.await("all are connected", func() bool {
		return !slices.ContainsFunc(c.hosts, func(h *host) bool { return len(h.Status().Peers) < len(c.hosts)-1 })
	})
	return func(ctx context.Context, key string) error {
		_, err := store.Put(ctx, key, value)
		return err
	}
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

// BenchmarkWrites has four replicas and a client in one process, with TLS over
// loopback and synced disks. One operation is one write by each caller. The
// clusters run one after the other, so neither pays for the other's idling.
func BenchmarkWrites(b *testing.B) {
	measure := func(b *testing.B, put putFunc, callers int) float64 {
		drive(b, put, callers, 3*callers)
		b.ResetTimer()
		rate, latencies := drive(b, put, callers, b.N*callers)
		b.StopTimer()
		b.ReportMetric(rate, "writes/s")
		b.ReportMetric(milliseconds(latencies[len(latencies)/2]), "median-ms")
		return rate
	}
	for _, callers := range []int{1, 64, 512} {
		var ours float64
		b.Run(fmt.Sprintf("callers=%d/clatter", callers), func(b *testing.B) { ours = measure(b, newCluster(b, 4, 0).writer(), callers) })
		if newStock != nil {
			b.Run(fmt.Sprintf("callers=%d/kvstore", callers), func(b *testing.B) {
				b.ReportMetric(ours/measure(b, newStock(b), callers), "clatter/kvstore")
			})
		}
	}
	b.Run("callers=64/stopped", func(b *testing.B) {
		c := newCluster(b, 4, 0)
		put := c.writer()
		c.hosts[0].halt()
		measure(b, put, 64)
	})
	// The replica stays connected, so the others wait for each of its turns.
	b.Run("callers=64/silent", func(b *testing.B) {
		c := newCluster(b, 4, 0)
		put := c.writer()
		c.hosts[0].isolate()
		measure(b, put, 64)
	})
}

// BenchmarkViewChange reports the longest write while a proposer is silent.
func BenchmarkViewChange(b *testing.B) {
	c := newCluster(b, 4, 0)
	put := c.writer()
	drive(b, put, 1, 3)
	c.hosts[0].isolate()
	before := c.hosts[1].Status().ViewChanges
	b.ResetTimer()
	_, latencies := drive(b, put, 1, max(b.N, 8))
	b.StopTimer()
	require.Greater(b, c.hosts[1].Status().ViewChanges, before)
	b.ReportMetric(milliseconds(latencies[len(latencies)-1]), "longest-ms")
}
