package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

func TestAllFaultKindsOccurInAScheduleAndReachEveryNode(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 2, 5} {
		hit := map[nodetest.FaultKind][]int{}
		for seed := range uint64(50) {
			faults, err := nodetest.Schedule{Seed: seed, Kinds: nodetest.AllFaultKinds()}.Plan(nodes)
			require.NoError(t, err)
			var kinds []nodetest.FaultKind
			for _, f := range faults {
				kinds, hit[f.Kind] = append(kinds, f.Kind), append(hit[f.Kind], f.Nodes...)
				require.True(t, nodes == 1 || (len(f.Nodes) == nodes) == (f.Kind == nodetest.FaultCrashAll), "%v", f)
			}
			require.ElementsMatch(t, nodetest.AllFaultKinds(), kinds)
		}
		delete(hit, nodetest.FaultKillLeader)
		for kind, all := range hit {
			slices.Sort(all)
			require.Len(t, slices.Compact(all), nodes, kind)
		}
	}
}

// oneChaosFault returns a schedule for three nodes with a single fault, which lasts between 1 and 2 s.
func oneChaosFault(t *testing.T, kind nodetest.FaultKind) (nodetest.Schedule, nodetest.Fault) {
	s := nodetest.Schedule{Faults: 1, Kinds: []nodetest.FaultKind{kind}, MaxLength: 2 * time.Second, MaxGap: time.Second}
	for ; ; s.Seed++ {
		faults, err := s.Plan(3)
		require.NoError(t, err)
		if f := faults[0]; f.Length > time.Second && f.After > time.Second/2 {
			return s, f
		}
	}
}

func TestChaosRestartsThePlannedNodesAndOnlyLeaveFreesTheirLocks(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, kind := range []nodetest.FaultKind{nodetest.FaultCrash, nodetest.FaultCrashAll, nodetest.FaultLeave} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := nodetest.New(t, 3)
				s, f := oneChaosFault(t, kind)
				_, err := c.Node(f.Nodes[0]).Mutex("held").Lock(t.Context())
				require.NoError(t, err)
				other := c.Node((f.Nodes[0] + 1) % 3)
				var whileDown error
				var starts, stops [3][]time.Time
				c.Chaos(s, func(ctx context.Context, i int, n *node.Node) {
					starts[i] = append(starts[i], time.Now())
					assert.NoError(t, n.Ready(ctx))
					<-ctx.Done()
					stops[i] = append(stops[i], time.Now())
					if i == f.Nodes[0] && len(stops[i]) == 1 {
						_, whileDown = other.Mutex("held").TryLock(t.Context())
					}
				})
				for i := range starts {
					if !slices.Contains(f.Nodes, i) {
						require.Len(t, starts[i], 1)
						continue
					}
					require.Len(t, starts[i], 2)
					require.GreaterOrEqual(t, starts[i][1].Sub(stops[i][0]), f.Length)
				}
				switch kind {
				case nodetest.FaultLeave:
					require.NoError(t, whileDown)
				case nodetest.FaultCrash:
					require.ErrorAs(t, whileDown, new(*lock.LockedError))
				default:
					require.ErrorIs(t, whileDown, consensus.ErrClosed)
				}
			})
		})
	}
}

// chaosLinkLoss measures the share of packets that a link loses. It uses the addresses of the nodes,
// which must be closed.
func chaosLinkLoss(t *testing.T, c *nodetest.Cluster, from, to int) float64 {
	const packets = 500
	sender, err := c.Network().Listen(c.At(from))
	require.NoError(t, err)
	defer func() { assert.NoError(t, sender.Close()) }()
	receiver, err := c.Network().Listen(c.At(to))
	require.NoError(t, err)
	defer func() { assert.NoError(t, receiver.Close()) }()
	for range packets {
		_, err := sender.WriteTo([]byte{0}, receiver.LocalAddr())
		require.NoError(t, err)
	}
	require.NoError(t, receiver.SetReadDeadline(time.Now().Add(time.Millisecond)))
	for lost := packets; ; lost-- {
		if _, _, err := receiver.ReadFrom(make([]byte, 1)); err != nil {
			return float64(lost) / packets
		}
	}
}

func TestChaosDropsPacketsOnThePlannedLinksAndThenRestoresThem(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	for _, kind := range []nodetest.FaultKind{nodetest.FaultLoss, nodetest.FaultOneWay} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				const own = 0.2
				tb := &chaosFailures{TB: t} // Chaos ends by reporting that the closed nodes are not ready
				c := nodetest.New(tb, 3)
				for i := range 3 {
					require.NoError(t, c.Node(i).Close())
				}
				c.SetLinks(memnet.Rule{Drop: own})
				s, f := oneChaosFault(t, kind)
				s.Faults = 2 // the end of Chaos would lift a cut anyway
				var chaos sync.WaitGroup
				defer chaos.Wait()
				chaos.Go(func() { c.Chaos(s, nil) })
				expect := func(hit []int) {
					for _, link := range [][2]int{{0, 1}, {1, 0}, {0, 2}, {2, 0}, {1, 2}, {2, 1}} {
						want := own
						switch from, to := slices.Contains(hit, link[0]), slices.Contains(hit, link[1]); {
						case kind == nodetest.FaultLoss && (from || to):
							want = 1 - (1-own)*0.7
						case kind == nodetest.FaultOneWay && from && !to:
							want = 1
						}
						require.InDelta(t, want, chaosLinkLoss(t, c, link[0], link[1]), 0.115, "link %v with nodes %v hit", link, hit)
					}
				}
				time.Sleep(f.After + time.Millisecond)
				expect(f.Nodes)
				time.Sleep(f.Length)
				expect(nil)
			})
		})
	}
}

// chaosFailures collects the failures that a cluster reports.
type chaosFailures struct {
	testing.TB
	text string
}

func (f *chaosFailures) Errorf(format string, args ...any) { f.text += fmt.Sprintf(format, args...) }

func (f *chaosFailures) Fatalf(format string, args ...any) {
	f.Errorf(format, args...)
	runtime.Goexit()
}

func TestChaosRefusesFaultsThatWouldWipeAClusterWithoutADir(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		kind  nodetest.FaultKind
		nodes int
	}{"FaultCrashAll": {nodetest.FaultCrashAll, 3}, "FaultCrash": {nodetest.FaultCrash, 2}, "FaultLeave": {nodetest.FaultLeave, 1}} {
		synctest.Test(t, func(t *testing.T) {
			tb := &chaosFailures{TB: t}
			c := nodetest.New(tb, x.nodes, nodetest.Configure(func(_ int, c *node.Config) { c.Dir = "" }))
			var chaos sync.WaitGroup
			chaos.Go(func() { c.Chaos(nodetest.Schedule{Kinds: []nodetest.FaultKind{x.kind}}, nil) })
			chaos.Wait()
			require.Contains(t, tb.text, "n0 has no Dir, so "+name+" ")
		})
	}
}

func TestChaosNeedsNoDirOnANodeThatMayNotVote(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Configure(func(i int, c *node.Config) {
			c.Authorize = node.AuthorizeFunc(func(a node.Access) error {
				if a.Action == node.ActionVote && a.Node != "n0" {
					return errors.New("only n0 votes")
				}
				return nil
			})
			c.Expect, c.Join = 1, c.Join[:1]
			if i > 0 {
				c.Expect, c.Dir, c.ClientOnly = 0, "", i == 2
			}
		}))

		s, _ := oneChaosFault(t, nodetest.FaultCrashAll)
		c.Chaos(s, nil)
	})
}

func TestChaosReportsAServiceThatBlocksLeave(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tb := &chaosFailures{TB: t}
		s, _ := oneChaosFault(t, nodetest.FaultLeave)
		nodetest.New(tb, 1).Chaos(s, func(ctx context.Context, _ int, n *node.Node) {
			_ = n.Mutex("held").Do(ctx, func(context.Context, *lock.Hold) error {
				<-ctx.Done() // the mistake: this is not the context of the hold
				return nil
			})
		})
		require.Contains(t, tb.text, "Leave of n0")
	})
}
