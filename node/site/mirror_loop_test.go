package site_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/site"
)

func TestAMirrorThatClosesALoopOfSitesIsRefused(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		export := site.Export{Read: []string{"shared/"}}
		fra, nyc, sfo := f.Add("fra", 3, 1, export, oneVoter(true)), f.Add("nyc", 1, 1, export), f.Add("sfo", 1, 1, export)
		f.Settle()
		start := func(r *site.Remote, from, to string) (stop func()) {
			ctx, stop := context.WithCancel(t.Context())
			go func() { _ = r.Mirror(ctx, from, to) }() // awaitMirror sees a failure
			awaitMirror(t, r, to, 0)
			return stop
		}
		tenant := func(from, to string) error { return fra.Sites(2).At("nyc").Mirror(within(t, 3*time.Second), from, to) }

		start(nyc.Sites(0).At("sfo"), "shared/a/", "shared/a/sfo/")
		stop := start(sfo.Sites(0).At("fra"), "shared/a/", "shared/a/fra/")
		err := tenant("shared/a/", "shared/a/nyc/")
		require.ErrorIs(t, err, consensus.ErrInvalid)
		require.ErrorContains(t, err, "cycle of mirrors through nyc, sfo, fra")
		require.Empty(t, keysOf(t, fra.Node(0), site.MirrorPrefix))
		require.NoError(t, tenant("shared/a/", "shared/chain/"))

		stop()
		start(nyc.Sites(0).At("fra"), "shared/copy/x/", "shared/b/echo/")
		require.NoError(t, tenant("shared/b/", "shared/copy/"), "a key returns only once")
		time.Sleep(13 * time.Second)
		require.NoError(t, tenant("shared/a/", "shared/a/nyc/"), "a stopped mirror does not count")
	})
}

func TestMirrorsThatStartTogetherDoNotMultiplyKeys(t *testing.T) {
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc := f.Add("fra", 1, 1, exportSource), f.Add("nyc", 1, 1, exportSource)
		f.Settle()
		putAll(t, fra.Node(0).KV("src/"), "k", 1, "v")
		ctx, ended := within(t, 5*time.Second), make(chan error)
		for _, r := range []*site.Remote{fra.Sites(0).At("nyc"), nyc.Sites(0).At("fra")} {
			go func() { ended <- r.Mirror(ctx, "src/", "src/"+r.Name()+"/") }()
		}
		first, _ := <-ended, <-ended
		require.ErrorContains(t, first, "cycle")
		require.LessOrEqual(t, len(keysOf(t, fra.Node(0), "src/")), 2)
	})
}
