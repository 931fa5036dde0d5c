//go:build unix

package shard_test

import (
	"context"
	"fmt"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue/shard"
)

// BenchmarkAdd adds one shard to a running group on three nodes, and waits until it has started. Use
// -benchtime 100x, so that the group keeps about its size. The metric cpu-ms/op is that of all nodes.
func BenchmarkAdd(b *testing.B) {
	for _, size := range []int{100, 20_000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			c := nodetest.New(b, 3, nodetest.Configure(func(_ int, c *node.Config) { c.SessionTTL = time.Minute }))
			started := make(chan struct{}, 2*size)
			var g *shard.Group
			for i := range 3 {
				member, err := shard.Open(c.Node(i), groupName, shard.Config{Named: true})
				require.NoError(b, err)
				g = member
				result := make(chan error)
				go func() {
					result <- member.Run(b.Context(), func(ctx context.Context, s *shard.Shard) error {
						started <- struct{}{}
						return idle(ctx, "", s)
					})
				}()
				b.Cleanup(func() { require.NoError(b, <-result) })
			}
			<-time.After(time.Second) // all nodes join
			added := 0
			add := func(n int) {
				names := make([]string, n)
				for i := range names {
					names[i] = fmt.Sprint("tenant-", added+i)
				}
				added += n
				require.NoError(b, g.Add(b.Context(), names...))
				for range n {
					<-started
				}
			}
			add(size)
			runtime.GC() // of the setup
			b.ReportAllocs()
			before := cpuTime(b)
			for b.Loop() {
				add(1)
			}
			b.ReportMetric((cpuTime(b)-before).Seconds()*1000/float64(b.N), "cpu-ms/op")
		})
	}
}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
