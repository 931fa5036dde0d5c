package nodetest_test

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/lagtest"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	catalog "github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/node/ui"
	"github.com/clatter-go/clatter/workqueue"
)

// loadedCluster has voters and then one node without a vote, each with a load and a log.
type loadedCluster struct {
	*nodetest.Cluster
	loads []lagtest.Load
	logs  []logtest.Buffer
}

func newLoadedCluster(t *testing.T, voters int) *loadedCluster {
	t.Helper()
	c := &loadedCluster{loads: make([]lagtest.Load, voters+1), logs: make([]logtest.Buffer, voters+1)}
	c.Cluster = nodetest.New(t, voters+1, nodetest.Loaded(c.loads), nodetest.Configure(func(i int, cfg *node.Config) {
		cfg.Expect, cfg.Join, cfg.Logger = voters, cfg.Join[:voters], slog.New(slog.NewTextHandler(&c.logs[i], nil))
		if i == voters {
			cfg.Expect, cfg.NonVoter = 0, true
		} else if voters == 1 {
			cfg.Join = nil
		}
	}))
	return c
}

func (c *loadedCluster) loadAll(delay time.Duration) {
	for i := range c.loads {
		c.loads[i].Set(delay)
	}
}

func TestALastingDelayShowsEverywhere(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newLoadedCluster(t, 3)
		c.loadAll(300 * time.Millisecond)
		time.Sleep(20 * time.Second)
		for _, i := range []int{0, 3} {
			n := c.Node(i)
			_, page := served(t, n, "/metrics")
			require.Contains(t, page, "\nclatter_scheduling_delay_seconds 0.3\n")
			require.Contains(t, page, "\nclatter_state_stale 0\n")
			_, page = served(t, n, "/report")
			require.Contains(t, page, `"scheduling_delay":{"typical_ns":300000000,`)
			_, page = served(t, n, "/readyz")
			require.Equal(t, "ok\n", page)
			require.Regexp(t, `^warning scheduling_delay: .* n0 \(300ms\), n1 \(300ms\), n2 \(300ms\), n3 \(300ms\)\. n\d is the leader.*\n$`, diagnosed(t, n))
		}
		dashboard := ui.Handler(c.Node(0), ui.Config{})
		overviewOf(dashboard)
		time.Sleep(8 * time.Second)
		require.Contains(t, overviewOf(dashboard), `"scheduling_delays_ns":{"n0":300000000,`)

		c.loadAll(0)
		time.Sleep(40 * time.Second)
		require.Empty(t, diagnosed(t, c.Node(0)))
		c.loads[0].Set(300 * time.Millisecond) // too soon for another warning
		time.Sleep(15 * time.Second)
		for i := range c.logs {
			require.Equal(t, 1, c.logs[i].Count("level=WARN"), c.logs[i].String())
			require.Equal(t, 1, c.logs[i].Count("this node is short of CPU"))
			require.Equal(t, 1, c.logs[i].Count("is normal again"))
		}
	})
}

func TestAPauseOrAMildDelayWarnsNobody(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newLoadedCluster(t, 1)
		c.loads[1].Set(2 * time.Second)
		time.Sleep(150 * time.Millisecond)
		c.loads[1].Set(0)
		time.Sleep(10 * time.Second)
		report, err := c.Node(1).Admin().Report(t.Context())
		require.NoError(t, err)
		require.Zero(t, report.SchedulingDelay.Typical)
		require.GreaterOrEqual(t, report.SchedulingDelay.Longest, 2*time.Second)

		c.loadAll(40 * time.Millisecond)
		time.Sleep(15 * time.Second)
		found := diagnosed(t, c.Node(1))
		require.Regexp(t, `note scheduling_delay: .* on n0 \(40ms\)\. n0 is the leader`, found)
		require.NotContains(t, found, "warning")
		require.NotContains(t, c.logs[0].String()+c.logs[1].String(), "short of CPU")
	})
}

func TestALostLeaseNamesTheDelay(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	for late, want := range []string{"the voter n0 is short of CPU", "this node is short of CPU"} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := newLoadedCluster(t, 1)
				n, attempts := c.Node(1), make(chan context.Context, 1)
				hold, err := n.Mutex("m").Lock(t.Context())
				require.NoError(t, err)
				term, err := n.Election("e").Campaign(t.Context(), nil)
				require.NoError(t, err)
				q := handle(t, n, workqueue.Config{}, workqueue.Workers{N: 1}, func(ctx context.Context, _ *workqueue.Task[string]) error {
					select {
					case attempts <- ctx:
					default:
					}
					return workFor(ctx, time.Hour)
				})
				require.NoError(t, errorOf(q.Submit(t.Context(), "job")))
				attempt := <-attempts

				c.loads[late].Set(2 * time.Second)
				time.Sleep(6 * time.Second)
				c.loads[late].Set(time.Minute)
				for _, ctx := range []context.Context{hold.Context(), term.Context(), attempt} {
					<-ctx.Done()
					require.ErrorIs(t, context.Cause(ctx), consensus.ErrSessionExpired)
					require.ErrorContains(t, context.Cause(ctx), want)
				}
				require.ErrorIs(t, context.Cause(hold.Context()), lock.ErrLost)
				time.Sleep(time.Second)
				require.Equal(t, 1, c.logs[1].Count("a lease is lost"))
				c.loads[late].Set(0)
				time.Sleep(2 * time.Minute)
			})
		})
	}
}

func TestALeaseLostInAPartitionDoesNotBlameAMildDelay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newLoadedCluster(t, 1)
		s, err := c.Node(1).Session(t.Context(), 10*time.Second)
		require.NoError(t, err)
		c.loads[1].Set(150 * time.Millisecond)
		c.Isolate(1)
		<-s.Context().Done()
		require.Equal(t, consensus.ErrSessionExpired, context.Cause(s.Context()))
		time.Sleep(10 * time.Second)
		require.Regexp(t, `level=WARN msg="consensus: no quorum.* scheduling_delay=150ms`, c.logs[1].String())
	})
}

func TestDoctorNamesANodeThatIsTooLateToAnswer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newLoadedCluster(t, 1)
		c.loads[1].Set(1600 * time.Millisecond)
		time.Sleep(20 * time.Second)
		found := diagnosed(t, c.Node(0))
		require.Regexp(t, `warning scheduling_delay: .* n1 \(1\.6s\)`, found)
		require.NotRegexp(t, `firewall|UDP|disk|network`, found)
	})
}

func TestOnlyTheDefaultTimeoutOfACheckAllowsForDelay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newLoadedCluster(t, 1)
		c.loads[1].Set(300 * time.Millisecond)
		time.Sleep(2 * time.Second)
		services := catalog.Open(c.Node(1), catalog.Config{Logger: slog.New(slog.DiscardHandler)})
		defer func() { require.NoError(t, services.Close()) }()
		slow := func(ctx context.Context) error { return workFor(ctx, 1500*time.Millisecond) }
		for name, timeout := range map[string]time.Duration{"default": 0, "given": time.Second} {
			_, err := services.Register(t.Context(), catalog.Instance{Name: name, Addr: "127.0.0.1:80"}, catalog.Check{Probe: slow, Timeout: timeout})
			require.NoError(t, err)
			all, err := services.Lookup(t.Context(), name, catalog.Unhealthy())
			require.NoError(t, err)
			require.Equal(t, timeout == 0, all[0].Healthy)
			if timeout != 0 {
				require.Contains(t, all[0].Reason, "this node is short of CPU")
			}
		}
	})
}

func TestNodesLeaveAndReturnWhileAllAreLate(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newLoadedCluster(t, 3)
		c.loadAll(600 * time.Millisecond)
		time.Sleep(10 * time.Second)
		follower := (c.Index(c.WaitLeader(t.Context())) + 1) % 3
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.NoError(t, c.Node(follower).Leave(ctx))
		c.Restart(follower)
		require.NoError(t, c.Node(3).Admin().Transfer(ctx, c.Node(follower).Name()))
	})
}
