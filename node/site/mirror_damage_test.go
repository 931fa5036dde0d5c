package site_test

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/observe"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/site"
)

// awaitEqual waits until copy/ in fra is current, and equal to src/ in nyc.
func awaitEqual(t *testing.T, fra, nyc *sitetest.Site) {
	t.Helper()
	until(t, time.Minute, "the copy is current", func() bool {
		s, _ := fra.Sites(0).At("nyc").Mirrored(t.Context(), "copy/") // it is not found at first
		return s.Synced && !s.Stale()
	})
	require.Equal(t, keysOf(t, nyc.Node(0), "src/"), keysOf(t, fra.Node(0), "copy/"))
}

func TestAMirrorReportsAndUndoesEveryLocalChange(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, r := pair(f, exportSource)
		ctx, local, source := t.Context(), fra.Node(0).KV(""), nyc.Node(0).KV("src/")
		putAll(t, source, "k", 3, "v")
		stop := startMirror(t, r, "copy/")
		awaitEqual(t, fra, nyc)

		for name, change := range map[string]func(){
			"delete all": func() { must(local.DeletePrefix(ctx, "copy/"))(t) },
			"replace":    func() { must(local.Put(ctx, "copy/k1", []byte("wrong")))(t) },
			"add":        func() { must(local.Put(ctx, "copy/extra", nil))(t) },
			"shorten":    func() { must(local.Put(ctx, "copy/k1", []byte("v"), kv.TTL(time.Hour)))(t) },
		} {
			for _, stopped := range []bool{false, true} {
				awaitMirror(t, r, "copy/", putAll(t, source, "other", 2, name))
				if stopped {
					stop()
				}
				change()
				require.False(t, must(r.Mirrored(ctx, "copy/"))(t).Synced, name)
				require.False(t, must(fra.Sites(0).Mirrors(ctx, kv.Stale(time.Minute)))(t)[0].Synced, name)
				if stopped {
					stop = startMirror(t, r, "copy/")
				}
				awaitEqual(t, fra, nyc)
				require.Zero(t, must(local.TTL(ctx, "copy/k1"))(t), name)
			}
		}

		stop()
		require.NoError(t, local.Compact(ctx, must(local.Delete(ctx, "copy/k0"))(t)))
		time.Sleep(20 * time.Second)
		startMirror(t, r, "copy/")
		awaitEqual(t, fra, nyc)
	})
}

func TestAMirrorNeverTakesItsOwnWritesForLocalChanges(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, r := pair(f, exportSource)
		ctx, local, source := t.Context(), fra.Node(0).KV(""), nyc.Node(0).KV("src/")
		stop := startMirror(t, r, "copy/")
		awaitEqual(t, fra, nyc)
		began := must(local.Put(ctx, "beside", nil))(t)

		for _, count := range []int{1, 5, kv.MaxOps} {
			awaitMirror(t, r, "copy/", putAll(t, source, "k", count, "v"))
			putAll(t, local, "beside", 2, "v")
			stop()
			must(source.DeletePrefix(ctx, "k"))(t)
			stop = startMirror(t, r, "copy/")
			time.Sleep(time.Second)
			awaitEqual(t, fra, nyc)
		}

		for c, err := range local.Watch(ctx, site.MirrorPrefix, kv.From(began)) {
			require.NoError(t, err)
			if c.Kind == kv.Synced {
				break
			}
			require.True(t, bytes.Contains(c.Entry.Value, []byte(`"synced":true`)), "%s", c.Entry.Value)
		}
	})
}

func TestAMirrorOfAllCopiesEveryKey(t *testing.T) {
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, r := pair(f, sitetest.Everything)
		rev := putAll(t, nyc.Node(0).KV(""), "k", 1, "v")
		go func() { _ = r.Mirror(t.Context(), site.All, "copy/") }()
		awaitMirror(t, r, "copy/", rev)
		require.Contains(t, keysOf(t, fra.Node(0), "copy/"), "k0")
	})
}

func TestAMirrorThatWritesWhileItsStatusIsReadStaysSynced(t *testing.T) {
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		type writeFirst struct{}
		hooks := observe.Hooks{Call: func(ctx context.Context, _ observe.Call) func(error) {
			if write, ok := ctx.Value(writeFirst{}).(func()); ok {
				write()
			}
			return nil
		}}
		fra := f.Add("fra", 1, 1, site.Export{}, nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Hooks = []observe.Hooks{hooks} }))
		source, r := f.Add("nyc", 1, 1, exportSource).Node(0).KV("src/"), fra.Sites(0).At("nyc")
		startMirror(t, r, "copy/")
		ctx := context.WithValue(t.Context(), writeFirst{}, func() { awaitMirror(t, r, "copy/", putAll(t, source, "k", 2, "v")) })
		require.True(t, must(r.Mirrored(ctx, "copy/"))(t).Synced)
		require.Len(t, keysOf(t, fra.Node(0), "copy/"), 2)
	})
}
