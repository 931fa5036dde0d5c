package nodetest_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestMemoryWarningsAreForTheSmallestReplica(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const standby, nonVoter = 3, 4
		var logs [5]logtest.Buffer
		ctx := t.Context()
		c := nodetest.Empty(t, len(logs), nodetest.Configure(func(i int, cfg *node.Config) {
			cfg.Logger = slog.New(slog.NewTextHandler(&logs[i], nil))
			cfg.Expect, cfg.Join, cfg.NonVoter = 0, cfg.Join[:3], i == nonVoter
			if i < standby {
				cfg.Expect = 3
			}
		}))
		require.NoError(t, c.Begin(ctx, 0)) // it reports nothing, like an older release
		require.NoError(t, c.BeginWithMemory(ctx, 1, 0, 4<<30))
		require.NoError(t, c.BeginWithMemory(ctx, 2, 1<<30, 768<<20))
		require.NoError(t, c.BeginWithMemory(ctx, standby, 512<<20, 358<<20))
		require.NoError(t, c.BeginWithMemory(ctx, nonVoter, 64<<20, 0))
		n := c.Node(0)
		metrics := func(i int) string {
			_, page := served(t, c.Node(i), "/metrics")
			return page
		}
		require.NoError(t, n.Ready(ctx))
		require.NoError(t, n.Admin().SetLimit(ctx, node.LimitMemoryBytes, 1<<30))
		time.Sleep(15 * time.Second)

		const advice = "'clatter limits set memory_bytes 153MiB'"
		require.Regexp(t, "warning memory_at_risk: On n3 .*n0 is unknown.*"+advice, diagnosed(t, n))
		require.Equal(t, 1, logs[standby].Count(advice))
		require.Zero(t, logs[1].Count("GOMEMLIMIT")+logs[nonVoter].Count("GOMEMLIMIT"))
		require.Contains(t, metrics(standby), "\nclatter_memory_at_risk 1")
		require.NotContains(t, metrics(0)+metrics(nonVoter), "\nclatter_memory_")

		require.NoError(t, n.Admin().SetLimit(ctx, node.LimitMemoryBytes, 153<<20))
		time.Sleep(5 * time.Second)
		require.NotContains(t, diagnosed(t, n), "memory")
		require.Contains(t, metrics(standby), "\nclatter_memory_at_risk 0")
	})
}

func TestMemoryWarningPrecedesTheLoadOfASnapshot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log logtest.Buffer
		c := nodetest.New(t, 1, nodetest.Retain(10, 1<<18, 1<<18, 1<<20))
		for i := range 40 {
			put(t, c.Node(0), fmt.Sprint(i), strings.Repeat("v", 50_000))
		}
		time.Sleep(5 * time.Second)
		c.Crash(0)
		c.Reconfigure(0, func(cfg *node.Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		require.NoError(t, c.BeginWithMemory(t.Context(), 0, 2<<20, 0))
		require.Regexp(t, `(?s)the state is too large[^\n]*snapshot_bytes[^\n]*344MiB of memory.*node started`, log.String())

		put(t, c.Node(0), "more", "nothing is refused")
		requireMemoryBytesSoon(t, c.Node(0), 1<<40)
		require.Contains(t, diagnosed(t, c.Node(0)), "warning memory_at_risk")
	})
}
