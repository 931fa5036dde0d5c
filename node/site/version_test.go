package site_test

import (
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/seam/primitive"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/site"
	"github.com/clatter-go/clatter/transport/memnet"
)

// besideLevel starts the site fra with this build, and nyc with a build of the given level that holds its version.
// It returns nyc's node, nyc's keys as fra sees them, and fra's log.
func besideLevel(t *testing.T, level int) (*node.Node, *kv.KV, *logtest.Buffer) {
	t.Cleanup(func() { time.Sleep(time.Minute) }) // a probe of gossip can outlast Close
	network := memnet.New(1)
	start := func(name, host string, level int, log *logtest.Buffer) *node.Node {
		cfg := node.Config{
			Name: name, Cluster: name, Listen: host + ":7946", Expect: 1, FinalizeAfter: node.FinalizeManually,
			Logger: slog.New(slog.NewTextHandler(log, nil)),
		}
		n, err := node.Start(seam.With(t.Context(), seam.Env{Listen: network.Listen, BuildLevel: level}), cfg)
		require.NoError(t, err)
		require.NoError(t, n.Ready(t.Context()))

		var gateway sync.WaitGroup
		gateway.Go(func() {
			_ = site.Serve(t.Context(), n, site.Config{
				Site: name, Listen: host + ":7947", Join: []string{"127.0.0.1:7947", "127.0.0.2:7947"},
				Secret: sitetest.Secret, Export: sitetest.Everything,
			})
		})
		t.Cleanup(func() { gateway.Wait(); _ = n.Close() })
		return n
	}

	log := new(logtest.Buffer)
	nyc, fra := start("nyc", "127.0.0.1", level, new(logtest.Buffer)), start("fra", "127.0.0.2", version.Newest, log)
	sites := site.Open(fra)
	t.Cleanup(func() { _ = sites.Close() })
	return nyc, sites.At("nyc").KV(""), log
}

func TestNoCallReachesASiteBelowTheOldestVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nyc, keys, _ := besideLevel(t, version.Oldest)
		_, err := keys.Put(within(t, 20*time.Second), "k", nil)
		require.ErrorIs(t, err, consensus.ErrVersion)
		require.NotErrorIs(t, err, consensus.ErrUnknown)
		require.ErrorContains(t, err, "run 'clatter version finalize' there")
		_, err = nyc.KV("").Get(t.Context(), "k")
		require.ErrorIs(t, err, kv.ErrNotFound)

		require.NoError(t, nyc.Admin().Finalize(t.Context()))
		_, err = keys.Put(within(t, 20*time.Second), "k", nil)
		require.NoError(t, err)
	})
}

func TestASiteClientLearnsThatTheSiteWasFinalized(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nyc, keys, _ := besideLevel(t, version.Newest)
		keeper := primitive.Keys.Keeper(keys)
		require.Equal(t, version.Oldest, keeper.AwaitVersion(within(t, 20*time.Second)))

		require.NoError(t, nyc.Admin().Finalize(t.Context()))
		time.Sleep(15 * time.Second)
		require.Equal(t, version.Newest, keeper.Node.KnownVersion())
	})
}

func TestAGatewayOfASkippedReleaseIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, keys, log := besideLevel(t, version.Oldest-1)
		_, err := keys.Put(within(t, 20*time.Second), "k", nil)
		require.ErrorIs(t, err, site.ErrUnreachable)
		require.Positive(t, log.Count(fmt.Sprint("has build level ", version.Oldest-1)))
	})
}
