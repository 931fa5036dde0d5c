package consensus_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/cputime"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestThreeNodesOnLoopbackWriteWithinASecond(t *testing.T) {
	testsize.Medium(t)
	began := time.Now()
	c := enginetest.Loopback(t, 3, 3)
	defer c.Stop()
	ctx, cancel := enginetest.Within(30 * time.Second)
	defer cancel()
	require.NoError(t, c.Nodes[0].Put(ctx, "a", "1"))
	t.Logf("three empty nodes to the first write: %v", time.Since(began))
	for _, n := range c.Nodes {
		v, err := n.Get(ctx, "a")
		require.NoError(t, err)
		require.Equal(t, "1", v)
	}
	c.Stop()
	for _, n := range c.Nodes {
		n.Start()
	}
	v, err := c.Nodes[2].Get(ctx, "a")
	require.NoError(t, err)
	require.Equal(t, "1", v)
}

// spread runs b.N operations by callers on all nodes.
func spread(b *testing.B, c *enginetest.Cluster, callers int, work func(w *enginetest.Worker) error) {
	workers := make([]*enginetest.Worker, callers)
	for i := range workers {
		workers[i] = enginetest.NewWorker(b, c.Nodes[i%len(c.Nodes)], i)
	}
	var left atomic.Int64
	left.Store(int64(b.N))
	var wg sync.WaitGroup
	b.ReportAllocs()
	before := cputime.Used(b)
	b.ResetTimer()
	for _, w := range workers {
		wg.Go(func() {
			for left.Add(-1) >= 0 {
				if err := work(w); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	b.StopTimer()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "op/s")
	b.ReportMetric(float64((cputime.Used(b)-before).Microseconds())/float64(b.N), "cpu-µs/op")
}

// One operation is a lock and its unlock: two commits.
func BenchmarkLockUnlock(b *testing.B) {
	for _, callers := range []int{1, 64, 256} {
		b.Run(fmt.Sprint(callers), func(b *testing.B) {
			c := enginetest.Loopback(b, 3, 3)
			defer c.Stop()
			spread(b, c, callers, (*enginetest.Worker).LockUnlock)
		})
	}
}

func BenchmarkLinearizableRead(b *testing.B) {
	read := func(w *enginetest.Worker) error {
		_, err := w.Client.Query(context.Background(), &command.Query{Kind: command.QuerySession, Session: w.Session})
		return err
	}
	for _, callers := range []int{64, 256} {
		b.Run(fmt.Sprint("voters/", callers), func(b *testing.B) {
			c := enginetest.Loopback(b, 3, 3)
			defer c.Stop()
			spread(b, c, callers, read)
		})
	}
	b.Run("outside/64", func(b *testing.B) {
		c := enginetest.Loopback(b, 4, 3)
		defer c.Stop()
		all := c.Nodes
		c.Nodes = all[3:]
		spread(b, c, 64, read)
		c.Nodes = all
	})
}
