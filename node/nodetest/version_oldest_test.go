package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// skipped is the level of a release that this build does not run beside. Package upgradetest has the same cases
// with the real builds.
const skipped = previous - 1

var manually = nodetest.Configure(func(_ int, c *node.Config) { c.FinalizeAfter = node.FinalizeManually })

func inOldestTest(t *testing.T, test func(*testing.T)) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, test)
}

// add increments a counter through node i, and requires its new value.
func (u upgrading) add(i int, want int64) {
	u.t.Helper()
	got, err := u.Node(i).Counter("c").Add(u.ctx(), 1)
	require.NoError(u.t, err)
	require.Equal(u.t, want, got)
}

func (u upgrading) beginAt(level int, which ...int) {
	u.t.Helper()
	for _, i := range which {
		require.NoError(u.t, u.BeginAt(u.t.Context(), i, level))
	}
}

func requireBothWaysOut(t *testing.T, err error) {
	t.Helper()
	require.ErrorIs(t, err, node.ErrRefused)
	require.ErrorContains(t, err, fmt.Sprintf("has build level %d, and this build runs only beside level %d or higher: "+
		"deploy the releases in between first, or stop all nodes", skipped, previous))
}

func TestADeployThatSkipsAReleaseIsRefusedAndHasTwoWaysOut(t *testing.T) {
	for name, finish := range map[string]func(upgrading){
		"the release in between": func(u upgrading) {
			u.restartAt(previous, 2, 1, 0)
			u.restartAt(current, 2, 1, 0)
		},
		"a full stop of the rest": func(u upgrading) {
			u.Crash(0, 1)
			u.beginAt(current, 0, 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inOldestTest(t, func(t *testing.T) {
				u := startAtLevels(t, []int{skipped, skipped, skipped}, manually)
				require.NoError(t, u.Node(0).Admin().Finalize(u.ctx()))
				time.Sleep(time.Second) // until every node has applied that
				u.Crash(2)
				u.beginAt(current, 2)
				requireBothWaysOut(t, u.Node(2).Ready(u.ctx()))
				u.add(0, 1)
				u.requireVersion(skipped)

				finish(u)
				u.add(2, 2)
				time.Sleep(time.Second)
				u.requireVersion(previous)
			})
		})
	}
}

func TestNodesWithoutDisksBootstrapOnlyOnceASkippedReleaseHasStopped(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		u := upgrading{nodetest.Empty(t, 4, nodetest.Configure(func(i int, c *node.Config) {
			if c.Dir, c.Expect = "", 3; i == 0 {
				c.Expect, c.Join, c.FoundAlone = 1, nil, true
			}
		})), t, 4}
		u.restartAt(skipped, 0)
		u.beginAt(current, 1, 2, 3)
		time.Sleep(5 * time.Minute)
		err := u.Node(1).Ready(u.ctx())
		requireBothWaysOut(t, err)
		require.ErrorContains(t, err, "bootstraps no cluster beside them")

		u.Crash(0)
		u.Reconfigure(0, func(c *node.Config) { c.Expect, c.Join, c.FoundAlone = 3, []string{u.At(1)}, false })
		u.beginAt(current, 0)
		time.Sleep(30 * time.Second)
		u.add(1, 1)
	})
}

// A node that has company dials only one of its seeds in each round.
func TestNodesWithManySeedsKeepKnowingOfASkippedRelease(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		u := upgrading{nodetest.Empty(t, 20, nodetest.Configure(func(i int, c *node.Config) {
			if c.Dir, c.Expect = "", 3; i == 0 {
				c.Expect, c.Join, c.FoundAlone = 1, nil, true
			}
		})), t, 3}
		u.restartAt(skipped, 0)
		u.beginAt(current, 1, 2)
		until(t, time.Hour, "a first meeting with the old node", func() bool { return errors.Is(u.Node(1).Ready(u.ctx()), node.ErrRefused) })
		for range 6 {
			requireBothWaysOut(t, u.Node(1).Ready(u.ctx()))
		}
	})
}

func TestAnOnlyVoterRaisesNoClusterWhileAMemberOfASkippedReleaseRuns(t *testing.T) {
	inOldestTest(t, func(t *testing.T) {
		u := upgrading{nodetest.Empty(t, 2, nodetest.Configure(func(i int, c *node.Config) {
			c.Expect, c.Join, c.FinalizeAfter = 1-i, c.Join[:1], upgradeWait
		})), t, 2}
		u.restartAt(skipped, 0, 1)
		u.add(1, 1)
		time.Sleep(10 * time.Second)

		u.Crash(0)
		u.beginAt(current, 0)
		for range 2 {
			require.ErrorContains(t, u.Node(0).Ready(u.ctx()), "deploy the releases in between first, or stop all nodes")
		}
		u.restartAt(skipped, 0)
		u.add(1, 2)

		u.Crash(0)
		u.beginAt(current, 0)
		u.restartAt(current, 1)
		u.add(1, 3)
	})
}

// A voter that has just started may not know the addresses of the others. They dial it again after a pause.
func TestNoClusterIsRaisedBeforeAMemberOfASkippedReleaseCouldDial(t *testing.T) {
	for name, c := range map[string]struct {
		size, voters int // the last node keeps the old build
		nonVoter     bool
	}{
		"the standby of an only voter":     {size: 2, voters: 1},
		"a non-voter beside an only voter": {size: 2, voters: 1, nonVoter: true},
		"the third voter":                  {size: 3, voters: 3},
	} {
		t.Run(name, func(t *testing.T) {
			inOldestTest(t, func(t *testing.T) {
				old := c.size - 1
				u := upgrading{nodetest.Empty(t, c.size, nodetest.Configure(func(i int, cfg *node.Config) {
					cfg.Expect, cfg.Join, cfg.NonVoter = c.voters, cfg.Join[:c.voters], c.nonVoter && i == old
					if i >= c.voters {
						cfg.Expect = 0
					}
				})), t, c.size}
				all := []int{0, 1, 2}[:c.size]
				u.beginAt(skipped, all...)
				u.add(old, 1)
				time.Sleep(10 * time.Second)

				u.Crash(all[:old]...)
				u.Isolate(old)
				u.beginAt(current, all[:old]...)
				time.Sleep(5 * time.Second)
				u.Heal()
				err := u.Node(0).Ready(u.ctx())
				require.ErrorIs(t, err, consensus.ErrVersion)
				require.ErrorContains(t, err, "deploy the releases in between first, or stop all nodes")

				u.Crash(all[:old]...)
				u.beginAt(skipped, all[:old]...)
				u.add(old, 2)
			})
		})
	}
}

func TestTheRaiseAfterAFullStopWaitsOnlyIfAnOlderMemberMayRun(t *testing.T) {
	for voters, waits := range map[int]bool{1: true, 3: false} {
		t.Run(fmt.Sprint(voters), func(t *testing.T) {
			inOldestTest(t, func(t *testing.T) {
				u, all := upgrading{nodetest.Empty(t, voters, manually), t, voters}, []int{0, 1, 2}[:voters]
				u.beginAt(previous, all...)
				u.add(0, 1)
				u.requireVersion(skipped)
				u.Crash(all...)
				u.beginAt(current, all...)

				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				if err := u.Node(0).Ready(ctx); waits {
					require.ErrorContains(t, err, "the leader may first wait 8s for nodes of an older release, so allow more time")
				} else {
					require.NoError(t, err)
				}

				time.Sleep(5 * time.Second)
				u.requireVersion(previous)
				u.add(0, 2)
			})
		})
	}
}

func TestFinalizeOutlastsTheWaitForOlderMembersAndNothingWarns(t *testing.T) {
	inOldestTest(t, func(t *testing.T) {
		var log logtest.Buffer
		u := upgrading{nodetest.Empty(t, 1, nodetest.Configure(func(_ int, c *node.Config) {
			c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		})), t, 1}
		u.restartAt(skipped, 0)
		u.add(0, 1)
		u.Crash(0)
		u.beginAt(current, 0)

		var ready sync.WaitGroup
		ready.Go(func() { assert.NoError(t, u.Node(0).Ready(u.ctx())) })
		assert.NoError(t, u.Node(0).Admin().Finalize(u.ctx()))
		ready.Wait()
		u.requireVersion(current)
		require.Zero(t, log.Count("calls wait for a higher cluster version"))
	})
}

func TestANewOnlyVoterWaitsForNoOlderMember(t *testing.T) {
	inOldestTest(t, func(t *testing.T) {
		u, began := upgrading{nodetest.Empty(t, 1, manually), t, 1}, time.Now()
		u.restartAt(current, 0)
		require.Less(t, time.Since(began), 5*time.Second)
	})
}

func TestAMajorityIsRaisedWhileAVoterIsDown(t *testing.T) {
	inOldestTest(t, func(t *testing.T) {
		u := startAtLevels(t, []int{skipped, skipped, skipped})
		u.add(0, 1)
		u.Crash(0, 1, 2)
		u.beginAt(current, 0, 1)
		u.add(1, 2)
		u.requireVersion(previous)

		u.beginAt(skipped, 2)
		require.ErrorIs(t, u.Node(2).Ready(u.ctx()), node.ErrRefused)
		u.restartAt(current, 2)
		u.add(2, 3)
	})
}

func TestANewClusterThatHoldsItsVersionStartsAtThatOfThePreviousRelease(t *testing.T) {
	inOldestTest(t, func(t *testing.T) {
		u := startAtLevels(t, []int{current, current, current}, manually)
		u.requireVersion(previous)
		u.restartAt(previous, 0, 1, 2)
		u.add(0, 1)
	})
}

// startHeld starts three voters of the previous release that hold the cluster below that release's version. Node 3 is
// a light client, and node 4 a member that does not vote. They are not started.
func startHeld(t *testing.T, log *logtest.Buffer) upgrading {
	u := upgrading{nodetest.Empty(t, 5, manually, nodetest.Configure(func(i int, c *node.Config) {
		c.Join, c.Expect, c.ReplaceAfter = c.Join[:3], 3, time.Hour
		if i >= 3 {
			c.Expect, c.ClientOnly, c.NonVoter, c.Logger = 0, i == 3, true, slog.New(slog.NewTextHandler(log, nil))
		}
		if i == 3 {
			c.Dir, c.FinalizeAfter = "", 0
		}
	})), t, 3}
	u.beginAt(previous, 0, 1, 2)
	u.add(0, 1)
	u.requireVersion(skipped)
	return u
}

// The leader would accept these calls, and an older state machine could ignore a part of them.
func TestClientsNeitherCallNorRaiseAClusterBelowTheOldestVersion(t *testing.T) {
	inOldestTest(t, func(t *testing.T) {
		var log logtest.Buffer
		u := startHeld(t, &log)
		q := leaveQueue(t, u.Node(0), "jobs", workqueue.Config{})
		submit(t, q, 1)

		u.beginAt(current, 3, 4)
		for _, n := range []*node.Node{u.Node(3), u.Node(4)} {
			_, purge := leaveQueue(t, n, "jobs", workqueue.Config{}).Purge(u.ctx(), workqueue.Filter{States: []string{"ready"}})
			_, read := n.Counter("c").Get(u.ctx())
			for _, err := range []error{purge, read, n.Ready(u.ctx())} {
				require.ErrorIs(t, err, consensus.ErrVersion)
				require.NotErrorIs(t, err, consensus.ErrUnknown)
				require.ErrorContains(t, err, "upgrade a node that may vote, which raises it, or run 'clatter version finalize' of the nodes' release")
			}
		}
		require.Positive(t, log.Count("calls wait for a higher cluster version"))
		require.Contains(t, diagnosed(t, u.Node(3)), "error upgrade: The cluster is at version")
		u.requireVersion(skipped)
		require.Equal(t, 1, statsOfQueue(t, q).Ready)

		// Callers that wait are served once the first voter is upgraded, and the others leave nothing behind.
		var calls sync.WaitGroup
		for i := range 200 {
			ctx, cancel := context.WithTimeout(t.Context(), []time.Duration{time.Second, time.Minute}[i%2])
			calls.Go(func() {
				defer cancel()
				_, err := u.Node(3).Counter("c").Add(ctx, 1)
				assert.Equal(t, i%2 == 1, err == nil, "%v", err)
			})
		}
		time.Sleep(2 * time.Second)
		u.restartAt(current, 2)
		calls.Wait()
		u.requireVersion(previous)

		u.restartAt(previous, 2)
		u.add(2, 102)
	})
}

func TestANodeSaysWhyALeaderOfThePreviousReleaseCannotRaiseTheCluster(t *testing.T) {
	inOldestTest(t, func(t *testing.T) {
		u := startHeld(t, new(logtest.Buffer))
		require.NoError(t, u.Node(0).Admin().Transfer(u.ctx(), "n0"))
		u.Crash(2)
		u.Reconfigure(4, func(c *node.Config) { c.NonVoter = false })
		u.beginAt(current, 4)
		require.ErrorContains(t, u.Node(4).Ready(u.ctx()), "the leader cannot raise it: n2 is a voter or standby that is down")

		u.restartAt(previous, 2)
		u.add(4, 2)
	})
}

func TestLightClientsWorkOneReleaseUpOrDown(t *testing.T) {
	for _, c := range []struct {
		nodes, client int
		works         bool
	}{{previous, current, true}, {current, previous, true}, {skipped, current, false}, {current, skipped, false}} {
		t.Run(fmt.Sprint(c.nodes, " and ", c.client), func(t *testing.T) {
			inOldestTest(t, func(t *testing.T) {
				u := upgrading{nodetest.Empty(t, 2, nodetest.Configure(func(i int, cfg *node.Config) {
					if cfg.Join, cfg.Expect, cfg.ClientOnly = cfg.Join[:1], 1-i, i == 1; i == 1 {
						cfg.Dir = ""
					}
				})), t, 1}
				u.restartAt(min(c.nodes, previous), 0)
				u.restartAt(c.nodes, 0)
				u.beginAt(c.client, 1)
				if c.works {
					u.add(1, 1)
				} else {
					require.ErrorIs(t, u.Node(1).Ready(u.ctx()), node.ErrRefused)
				}
			})
		})
	}
}
