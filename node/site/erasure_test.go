package site_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/sitetest"
)

func TestIdleMirrorsAndRemoteWatchesSurviveErasure(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		const limit = 20 * time.Second
		fra, nyc, r := pair(f, exportSource)
		for _, s := range []*sitetest.Site{fra, nyc} {
			require.NoError(t, s.Node(0).Admin().SetLimit(t.Context(), node.LimitErasureSeconds, int64(limit/time.Second)))
		}
		source := nyc.Node(0).KV("src/")
		putAll(t, source, "k", 3, "v")
		stop := startMirror(t, r, "copy/")
		awaitEqual(t, fra, nyc)

		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var puts atomic.Int32
		var ended atomic.Bool
		go func() {
			defer ended.Store(true)
			for c, err := range r.KV("src/").Watch(ctx, "") {
				if err == nil && c.Kind == kv.Put {
					puts.Add(1)
				}
			}
		}()
		time.Sleep(time.Second)
		must(source.Delete(ctx, "k0"))(t)
		time.Sleep(2 * limit)

		// A comparison of all keys would skip the first of two values.
		stop()
		before := must(fra.Node(0).KV("").Put(ctx, "other", nil))(t)
		must(source.Put(ctx, "k1", []byte("first")))(t)
		must(source.Put(ctx, "k1", []byte("second")))(t)
		startMirror(t, r, "copy/")
		awaitMirror(t, r, "copy/", must(source.Put(ctx, "k2", nil))(t))
		var values []string
		for c, err := range fra.Node(0).KV("copy/").WatchKey(ctx, "k1", kv.From(before)) {
			require.NoError(t, err)
			if c.Kind == kv.Synced {
				break
			}
			values = append(values, string(c.Entry.Value))
		}
		require.Equal(t, []string{"first", "second"}, values)
		until(t, time.Minute, "the watch has every put", func() bool { return puts.Load() == 3 })
		require.False(t, ended.Load())
	})
}
