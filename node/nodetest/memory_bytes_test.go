package nodetest_test

import (
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/sizing"
	"github.com/clatter-go/clatter/node/nodetest"
)

// memoryBytesOn configures 150 MiB on one node, and collects its log.
func memoryBytesOn(which int, log *logtest.Buffer) nodetest.Option {
	return nodetest.Configure(func(i int, cfg *node.Config) {
		if i == which {
			cfg.MemoryBytes, cfg.Logger = 150<<20, slog.New(slog.NewTextHandler(log, nil))
		}
	})
}

func requireMemoryBytesSoon(t *testing.T, n *node.Node, want int64) {
	t.Helper()
	time.Sleep(6 * time.Second)
	require.Equal(t, want, limitUsage(t, n, node.LimitMemoryBytes).Max)
}

func TestMemoryBytesSetsTheLimitAndAnOperatorOverridesIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log logtest.Buffer
		c := nodetest.New(t, 3, memoryBytesOn(1, &log))
		n := c.Node(0)
		requireMemoryBytesSoon(t, n, 150<<20)
		require.NotContains(t, diagnosed(t, n), "memory_setting")

		const command = "clatter limits set memory_bytes 150MiB"
		require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitMemoryBytes, 1e8))
		requireMemoryBytesSoon(t, n, 1e8)
		require.Equal(t, 1, log.Count(command))
		require.Regexp(t, "warning memory_setting: .*100MB.*n1.*'"+command+"'", diagnosed(t, n))
		c.Crash(1)
		c.Restart(1)
		requireMemoryBytesSoon(t, n, 1e8)
		require.Equal(t, 2, log.Count(command))

		require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitMemoryBytes, sizing.Unset))
		requireMemoryBytesSoon(t, n, sizing.Unset)
		c.Crash(1)
		c.Restart(1)
		requireMemoryBytesSoon(t, n, 150<<20)
	})
}

func TestMemoryBytesAppliesOnceItsNodeVotes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const level = version.Newest
		others := nodetest.Configure(func(i int, cfg *node.Config) {
			if i > 3 {
				cfg.MemoryBytes, cfg.ClientOnly = 1<<30, i == 5
			}
		})
		c := startAtLevels(t, []int{level, level, level, level, level, level}, memoryBytesOn(3, new(logtest.Buffer)), others)
		requireMemoryBytesSoon(t, c.Node(0), sizing.Unset)
		require.NoError(t, c.Node(2).Decommission(c.ctx()))
		requireMemoryBytesSoon(t, c.Node(0), 150<<20)
		require.NotContains(t, diagnosed(t, c.Node(0)), "memory_setting")
	})
}

func TestMemoryBytesWaitsForAQuorumAndDelaysNoStop(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log logtest.Buffer
		c := nodetest.New(t, 3)
		c.Crash(0, 1, 2)
		c.Reconfigure(0, func(cfg *node.Config) {
			cfg.MemoryBytes, cfg.Logger = 150<<20, slog.New(slog.NewTextHandler(&log, nil))
		})
		require.NoError(t, c.Begin(t.Context(), 0))
		time.Sleep(5 * time.Second)
		require.NoError(t, c.Node(0).Leave(t.Context()))
		c.Crash(0)
		require.NoError(t, c.Begin(t.Context(), 0))
		time.Sleep(20 * time.Second)
		c.Restart(1, 2)
		requireMemoryBytesSoon(t, c.Node(1), 150<<20)
		require.Zero(t, log.Count("cannot set memory_bytes"))
	})
}

func TestMemoryBytesThatAPolicyForbidsIsReportedAndRetriedSlowly(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log logtest.Buffer
		var allowed atomic.Bool
		c := nodetest.New(t, 3, nodetest.Configure(func(_ int, cfg *node.Config) {
			cfg.Authorize = node.AuthorizeFunc(func(a node.Access) error {
				if a.Action == node.ActionAdmin && !allowed.Load() {
					return errors.New("only operators may")
				}
				return nil
			})
		}))
		follower := (c.Index(c.WaitLeader(t.Context())) + 1) % 3
		c.Crash(follower)
		c.Reconfigure(follower, func(cfg *node.Config) {
			cfg.MemoryBytes, cfg.Logger = 150<<20, slog.New(slog.NewTextHandler(&log, nil))
		})
		c.Restart(follower)
		requireMemoryBytesSoon(t, c.Node(0), sizing.Unset)
		require.Regexp(t, "cannot set memory_bytes.*only operators may", log.String())
		require.Contains(t, diagnosed(t, c.Node(0)), "warning memory_setting")
		allowed.Store(true)
		requireMemoryBytesSoon(t, c.Node(0), sizing.Unset)
		time.Sleep(time.Minute)
		requireMemoryBytesSoon(t, c.Node(0), 150<<20)
	})
}

func TestMemoryBytesBelowTheStateKeepsItsDataAndLocks(t *testing.T) {
	testsize.Large(t)
	synctest.Test(t, func(t *testing.T) {
		var log logtest.Buffer
		ctx, value := t.Context(), make([]byte, 1e6)
		c := nodetest.New(t, 1)
		for i := range 70 {
			_, err := c.Node(0).KV("").Put(ctx, fmt.Sprint(i), value)
			require.NoError(t, err)
		}
		c.Crash(0)
		c.Reconfigure(0, func(cfg *node.Config) {
			cfg.MemoryBytes, cfg.Logger = sizing.Minimum, slog.New(slog.NewTextHandler(&log, nil))
		})
		c.Restart(0)
		n := c.Node(0)
		requireMemoryBytesSoon(t, n, sizing.Minimum)
		require.Equal(t, 1, log.Count("the state already fills it"))
		require.EqualValues(t, 70, limitUsage(t, n, node.LimitKeys).Used)
		_, err := n.KV("").Put(ctx, "more", value)
		require.ErrorIs(t, err, consensus.ErrOverloaded)
		_, err = n.Mutex("m").Lock(ctx)
		require.NoError(t, err)

		advised := regexp.MustCompile(`already fills it.*limits set memory_bytes (\d+)MiB`).FindStringSubmatch(log.String())
		require.NotNil(t, advised)
		mib, err := strconv.ParseInt(advised[1], 10, 64)
		require.NoError(t, err)
		require.NoError(t, n.Admin().SetLimit(ctx, node.LimitMemoryBytes, mib<<20))
		_, err = n.KV("").Put(ctx, "more", value)
		require.NoError(t, err)

		// A return to the configured limit would refuse writes again, so nothing advises it.
		requireMemoryBytesSoon(t, n, mib<<20)
		require.Regexp(t, "warning memory_setting: .*Set CLATTER_MEMORY_BYTES to ", diagnosed(t, n))
		require.Equal(t, 1, log.Count("differs from this node's MemoryBytes"))
		require.NotContains(t, diagnosed(t, n)+log.String(), sizing.SetCommand(sizing.Minimum))
	})
}
