package nodetest_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

func TestAScheduleFollowsFromItsSeed(t *testing.T) {
	plan := func(s nodetest.Schedule) []nodetest.Fault {
		faults, err := s.Plan(5)
		require.NoError(t, err)
		return faults
	}
	require.Equal(t, plan(nodetest.Schedule{Seed: 1}), plan(nodetest.Schedule{Seed: 1}))
	require.NotEqual(t, plan(nodetest.Schedule{Seed: 1}), plan(nodetest.Schedule{Seed: 2}))
	kinds := map[nodetest.FaultKind]int{}
	for _, f := range plan(nodetest.Schedule{Faults: 100, MaxLength: time.Second}) {
		kinds[f.Kind]++
		require.LessOrEqual(t, len(f.Nodes), 2, "a majority stays connected")
		require.LessOrEqual(t, f.Length, time.Second)
	}
	require.Equal(t, map[nodetest.FaultKind]int{nodetest.FaultKillLeader: 25, nodetest.FaultPartition: 25, nodetest.FaultDelay: 25, nodetest.FaultPause: 25}, kinds)

	_, err := nodetest.Schedule{Kinds: []nodetest.FaultKind{"kill"}}.Plan(3)
	require.ErrorContains(t, err, `unknown fault kind "kill"`)
	_, err = nodetest.Schedule{MaxLength: 20}.Plan(3)
	require.ErrorContains(t, err, "MaxLength is 20ns")
}

func TestChaosInjectsEachKindOfFaultAndUndoesIt(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, kind := range []nodetest.FaultKind{nodetest.FaultKillLeader, nodetest.FaultPartition, nodetest.FaultDelay, nodetest.FaultPause} {
		t.Run(string(kind), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const latency = 2 * time.Millisecond
				c := nodetest.New(t, 3)
				c.SetLinks(memnet.Rule{Delay: latency})
				write := func(ctx context.Context, n *node.Node) time.Duration {
					began := time.Now()
					_, _ = n.KV("").Put(ctx, "k", nil) // only its duration counts
					return time.Since(began)
				}
				var starts, running, slow atomic.Int32
				c.Chaos(nodetest.Schedule{Seed: 1, Faults: 2, Kinds: []nodetest.FaultKind{kind}}, func(ctx context.Context, _ int, n *node.Node) {
					starts.Add(1)
					running.Add(1)
					defer running.Add(-1)
					for ; ctx.Err() == nil; time.Sleep(500 * time.Millisecond) {
						if write(ctx, n) > 20*latency {
							slow.Add(1)
						}
					}
				})
				require.Zero(t, running.Load())
				if kind == nodetest.FaultKillLeader {
					require.EqualValues(t, 3+2, starts.Load())
				} else {
					require.EqualValues(t, 3, starts.Load())
					require.Positive(t, slow.Load())
				}
				time.Sleep(time.Minute) // QUIC's timers back off during a cut
				for i := range 3 {
					write(t.Context(), c.Node(i))
					took := write(t.Context(), c.Node(i))
					require.GreaterOrEqual(t, took, 2*latency, "the test's own links are back")
					require.Less(t, took, 10*latency)
				}
			})
		})
	}
}
