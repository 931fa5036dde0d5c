package site_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/site"
)

func copiedNames(t *testing.T, n *node.Node) []string {
	t.Helper()
	return slices.Sorted(maps.Keys(keysOf(t, n, "copy/")))
}

func TestACopyExpiresWithItsSourceDuringACut(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, r := pair(f, exportSource)
		ctx, source, minute := t.Context(), nyc.Node(0).KV("src/"), kv.TTL(time.Minute)
		for _, key := range []string{"scanned", "kept", "extended", "made permanent", "alive"} {
			must(source.Put(ctx, key, nil, minute))(t)
		}
		must(source.Put(ctx, "shortened", nil))(t)
		startMirror(t, r, "copy/")
		awaitEqual(t, fra, nyc)

		must(source.Put(ctx, "kept", []byte("v"), kv.KeepTTL()))(t)
		must(source.Put(ctx, "made permanent", nil))(t)
		must(source.Touch(ctx, "extended", kv.TTL(time.Hour)))(t)
		must(source.Touch(ctx, "shortened", minute))(t)
		time.Sleep(3 * time.Second)
		must(source.Put(ctx, "watched", nil, minute))(t)
		awaitMirror(t, r, "copy/", must(source.Put(ctx, "retained", nil, kv.Retain(time.Minute)))(t))

		f.Cut(fra.Cluster, nyc.Cluster)
		must(source.Touch(ctx, "alive", kv.TTL(time.Hour)))(t)
		time.Sleep(55 * time.Second)
		require.Len(t, copiedNames(t, fra.Node(0)), 8)
		time.Sleep(30 * time.Second)
		require.Equal(t, []string{"extended", "made permanent"}, copiedNames(t, fra.Node(0)))
		require.True(t, must(r.Mirrored(ctx, "copy/"))(t).Synced)

		f.Heal()
		awaitEqual(t, fra, nyc)
		require.Equal(t, []string{"alive", "extended", "made permanent"}, copiedNames(t, fra.Node(0)))
		require.InDelta(t, 59, must(fra.Node(0).KV("copy/").TTL(ctx, "alive"))(t).Minutes(), 1)
	})
}

func TestAKeyThatIsKeptAliveNeverLeavesTheCopyAndWatchersSeeNoTouch(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc := f.Add("fra", 3, 3, site.Export{}), f.Add("nyc", 1, 1, exportSource)
		ctx, source, brief := t.Context(), nyc.Node(0).KV("src/"), kv.TTL(time.Second)
		first, second := fra.Sites(0).At("nyc"), fra.Sites(1).At("nyc")
		go func() { _ = first.Mirror(ctx, "src/", "copy/") }() // it ends with its node
		awaitMirror(t, first, "copy/", 0)
		startMirror(t, second, "copy/")
		put := must(source.Put(ctx, "k", nil, brief))(t)
		awaitMirror(t, second, "copy/", put)
		copied := must(fra.Node(1).KV("copy/").Get(ctx, "k"))(t)

		for i := range 80 {
			if i == 35 {
				fra.Crash(0)
			}
			must(source.Touch(ctx, "k", brief))(t)
			time.Sleep(800 * time.Millisecond)
		}
		require.Equal(t, copied, must(fra.Node(1).KV("copy/").Get(ctx, "k"))(t))
		for c, err := range source.Watch(ctx, "", kv.From(put)) {
			require.NoError(t, err)
			require.Equal(t, kv.Synced, c.Kind)
			break
		}

		time.Sleep(2 * time.Second)
		require.Empty(t, copiedNames(t, fra.Node(1)), "the deletion needs no margin")
	})
}

func TestAMirrorFindsATouchAmongMoreThanTheSourceRemembers(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, r := pair(f, exportSource)
		ctx, source, long := t.Context(), nyc.Node(0).KV("src/"), strings.Repeat("k", 1000)
		for batch := range 6 { // more than one page of expiries
			putAll(t, source, fmt.Sprint(long, batch, "."), 100, "", kv.TTL(time.Hour))
		}
		stop := startMirror(t, r, "copy/")
		awaitEqual(t, fra, nyc)
		touchAll := func(ttl time.Duration) {
			for e, err := range source.Scan(ctx, "") {
				require.NoError(t, err)
				must(source.Touch(ctx, e.Key, kv.TTL(ttl)))(t)
			}
		}
		requireAll := func(ttl time.Duration) {
			time.Sleep(5 * time.Second)
			for _, key := range copiedNames(t, fra.Node(0)) {
				require.InDelta(t, ttl.Minutes(), must(fra.Node(0).KV("copy/").TTL(ctx, key))(t).Minutes(), 1)
			}
		}

		touchAll(2 * time.Hour)
		requireAll(2 * time.Hour)
		stop()
		touchAll(3 * time.Hour)
		startMirror(t, r, "copy/")
		requireAll(3 * time.Hour)
	})
}

func TestAnExpiredCopyDoesNotMakeAMirrorRefuseARestoredSource(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		m := newMirrored(t, f, 1)
		must(m.nyc.Node(0).KV("src/").Put(t.Context(), "brief", nil, kv.TTL(30*time.Second)))(t)
		m.put("d")
		m.requireFollows()
		saved := m.backup()
		m.replace(nil)
		time.Sleep(time.Minute)
		require.NotContains(t, m.copied(), "brief")

		require.NoError(t, m.nyc.Node(0).Admin().Restore(t.Context(), saved))
		m.nyc.StartGateway(0)
		m.requireFollows()
		require.Contains(t, m.copied(), "brief")
	})
}

// During a cut, a reservation is confirmed, another one expires, and a plain key changes.
func TestAMirrorContinuesAfterACutInWhichAKeyBecamePermanent(t *testing.T) {
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, r := pair(f, exportSource)
		ctx, source := t.Context(), nyc.Node(0).KV("src/")
		require.NoError(t, nyc.Node(0).Admin().SetLimit(ctx, node.LimitHistoryChanges, 10))
		must(source.Put(ctx, "config", []byte("1")))(t)
		must(source.Put(ctx, "seat/1", []byte("held"), kv.TTL(time.Minute)))(t)
		rev := must(source.Put(ctx, "seat/2", []byte("held"), kv.TTL(time.Minute)))(t)
		ended := make(chan error, 1)
		go func() { ended <- r.Mirror(ctx, "src/", "copy/") }()
		awaitMirror(t, r, "copy/", rev)

		f.Cut(fra.Cluster, nyc.Cluster)
		must(source.Put(ctx, "seat/1", []byte("sold")))(t)
		must(source.Put(ctx, "config", []byte("2")))(t)
		time.Sleep(2 * time.Minute)
		putAll(t, nyc.Node(0).KV("other/"), "k", 100, "evicts the history")
		f.Heal()
		select {
		case err := <-ended:
			t.Fatal(err)
		case <-time.After(time.Minute):
		}
		require.Equal(t, keysOf(t, nyc.Node(0), "src/"), keysOf(t, fra.Node(0), "copy/"))
	})
}
