package shard_test

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue/shard"
)

func TestMistakesGetTypedErrors(t *testing.T) {
	inFleet(t, 2, shard.Config{Count: 4}, func(f *fleet) {
		ctx := f.Context()
		for _, cfg := range []shard.Config{
			{Count: -1}, {Count: shard.MaxShards + 1}, {Count: 1, Named: true}, {Weight: -1}, {MaxPerNode: -1},
			{MoveRate: math.NaN()}, {Grace: 30}, {Backoff: -time.Second}, {Addr: "8080"}, {Addr: "http://a/b"},
		} {
			require.ErrorIs(f, errOf(shard.Open(f.Node(0), "g", cfg)), consensus.ErrInvalid, "%+v", cfg)
		}
		for _, name := range []string{"", "a\n", strings.Repeat("/", 34)} {
			require.ErrorIs(f, errOf(shard.Open(f.Node(0), name, f.cfg)), consensus.ErrInvalid)
		}
		require.ErrorIs(f, errOf(shard.Open((*node.Node)(nil), "g", f.cfg)), consensus.ErrInvalid)
		fn := f.function(f.Node(1))
		require.ErrorIs(f, f.open(1, shard.Config{}).Run(ctx, fn), shard.ErrNotFound)
		require.ErrorIs(f, f.open(1, shard.Config{Count: 4, TTL: time.Millisecond}).Run(ctx, fn), consensus.ErrInvalid)

		f.start(0)
		for _, cfg := range []shard.Config{{Count: 5}, {Named: true}} {
			var mismatch *shard.MismatchError
			require.ErrorAs(f, f.open(1, cfg).Run(ctx, fn), &mismatch)
			require.Equal(f, shard.MismatchError{Want: cfg.Count, Have: 4}, *mismatch)
			require.ErrorIs(f, errOf(f.open(1, cfg).Owner(ctx, "0")), shard.ErrMismatch)
		}
		g := f.groups[0]
		require.ErrorIs(f, g.Run(ctx, fn), shard.ErrInUse)
		require.ErrorIs(f, g.Delete(ctx), shard.ErrInUse)
		for _, err := range []error{g.Add(ctx, "x"), g.Remove(ctx, "0"), g.Resize(ctx, 0), g.Run(ctx, nil)} {
			require.ErrorIs(f, err, consensus.ErrInvalid)
		}
		for _, err := range []error{errOf(g.Owner(ctx, "4")), errOf(g.Owner(ctx, "01")), errOf(g.Owner(ctx, "")), g.Move(ctx, "0", "n1"), g.Pin(ctx, "9", "n0"), g.Drain(ctx, "n9")} {
			require.ErrorIs(f, err, shard.ErrNotFound)
		}
		g.Close()
		pass(time.Second)
		require.ErrorIs(f, errOf(g.Owner(ctx, "0")), consensus.ErrClosed)
		require.NoError(f, g.Delete(ctx))
		names, err := shard.Groups(ctx, f.Node(0))
		require.NoError(f, err)
		require.Empty(f, names)
	})
}

func TestNamedShardsFollowLabelsAndCaps(t *testing.T) {
	gpu := map[string]string{"gpu": "yes"}
	inFleet(t, 3, shard.Config{Named: true, MaxPerNode: 2, Labels: map[string]string{"zone": "a"}}, func(f *fleet) {
		ctx := f.Context()
		f.work = func(ctx context.Context, _ string, s *shard.Shard) error {
			if last, _ := s.LastCheckpoint(ctx); s.Name() == "video" {
				assert.Empty(f, last, "a checkpoint has outlived its shard")
			}
			_ = s.Checkpoint(ctx, []byte("first"))
			<-ctx.Done()
			return s.Checkpoint(context.WithoutCancel(ctx), []byte("last"))
		}
		f.start(0, 1, 2)
		g := f.groups[2]
		require.NoError(f, g.Define(ctx, shard.Definition{Name: "video", Labels: gpu}))
		require.NoError(f, g.Add(ctx, "a", "b", "b", "c/d", "e", "video"))
		require.ErrorIs(f, errOf(g.OwnerOf(ctx, "e")), shard.ErrNoOwner)
		f.requireCounts(2, 2, 0)
		require.Equal(f, "n1", f.placement()["video"])
		require.Contains(f, f.metrics(2), `clatter_shards_waiting{group="app/tenants"} 1`)
		require.ErrorContains(f, g.Move(ctx, "video", "n0"), "labels")
		require.ErrorContains(f, g.Move(ctx, "e", "n0"), "maximum")

		require.NoError(f, g.Remove(ctx, "video", "a"))
		require.ErrorIs(f, errOf(g.Owner(ctx, "video")), shard.ErrNotFound)
		pass(time.Second)
		require.Contains(f, f.placement(), "e")
		require.NoError(f, g.Add(ctx, "video", "video"))
		pass(time.Second)
		require.Contains(f, f.placement(), "video")
		require.NoError(f, g.Remove(ctx, "video"))
	}, nodetest.Configure(func(i int, c *node.Config) {
		c.Zone, c.Labels = "aab"[i:i+1], []map[string]string{nil, gpu, gpu}[i]
	}))
}

func TestOperatorsMovePinAndDrainAndWritersMayNot(t *testing.T) {
	policy := node.Policy{{Nodes: []string{"n0"}, Vote: true}, {Nodes: []string{"n1"}, Write: []string{"app/"}}, {Nodes: []string{"n2"}, Read: []string{"app/"}}}
	inFleet(t, 3, shard.Config{Count: 4}, func(f *fleet) {
		f.start(1)
		f.start(0)
		ctx, g, writer := f.Context(), f.groups[0], f.groups[1]
		for _, err := range []error{writer.Move(ctx, "0", "n1"), writer.Pin(ctx, "0", "n1"), writer.Drain(ctx, "n0"), <-f.run(ctx, 2)} {
			require.ErrorIs(f, err, consensus.ErrDenied)
		}
		require.NoError(f, errOf(f.groups[2].Owner(ctx, "0")))
		after := func(err error, counts ...int) {
			f.Helper()
			require.NoError(f, err)
			pass(time.Second)
			f.requireCounts(counts...)
		}
		for _, to := range []string{"n0", "n1"} {
			after(g.Move(ctx, "0", to), 2, 2)
			require.Equal(f, to, f.placement()["0"])
		}
		after(errors.Join(g.Pin(ctx, "0", "n0"), g.Pin(ctx, "1", "n0"), g.Pin(ctx, "2", "n0")), 3, 1)
		require.ErrorContains(f, g.Move(ctx, "0", "n1"), "unpin")
		after(g.Drain(ctx, "n0"), 0, 4)
		after(g.Drain(ctx, "n1"), 0, 4)
		after(errors.Join(g.Undrain(ctx, "n1"), g.Undrain(ctx, "n0")), 3, 1)
		after(g.Unpin(ctx, "0"), 2, 2)
	}, nodetest.Configure(func(i int, c *node.Config) {
		if c.Authorize, c.Expect, c.Join = policy, 0, c.Join[:1]; i == 0 {
			c.Expect = 1
		}
	}))
}

func TestOwnerDoesNotAllocate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, err := shard.Open(nodetest.New(t, 1).Node(0), "g", shard.Config{Count: 200})
		require.NoError(t, err)
		ctx, stop := context.WithCancel(t.Context())
		result := make(chan error)
		go func() {
			result <- g.Run(ctx, func(ctx context.Context, s *shard.Shard) error { return idle(ctx, "", s) })
		}()
		pass(time.Second)
		assert.Zero(t, testing.AllocsPerRun(1000, func() { _, err = g.Owner(ctx, g.Of("customer-42")) }))
		stop()
		require.NoError(t, errors.Join(err, <-result))
	})
}
