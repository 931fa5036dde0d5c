package bft_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/wire"
)

func TestOneKeyIsWatchedButCallsOfNewerVersionsAreRefused(t *testing.T) {
	testsize.Medium(t)
	inBubble(t, func(t *testing.T, r *rig) {
		ctx, store := r.within(time.Minute), r.dial("alice").KV("alice/")
		first, err := store.Put(ctx, "k", []byte("v"), kv.TTL(5*time.Second))
		require.NoError(t, err)
		_, err = store.Put(ctx, "k2", nil)
		require.NoError(t, err)

		_, read := store.TTL(ctx, "k")
		_, kept := store.Put(ctx, "k", nil, kv.KeepTTL())
		_, touched := store.Touch(ctx, "k", kv.TTL(time.Hour))
		_, deleted := store.DeletePrefix(ctx, "k")
		for _, err := range []error{read, kept, touched, deleted} {
			require.ErrorIs(t, err, consensus.ErrVersion)
			require.ErrorAs(t, err, new(*consensus.VersionError))
			require.ErrorContains(t, err, "not offered in Byzantine mode")
		}

		for _, key := range []string{"k2", "k"} {
			_, err = store.Delete(ctx, key)
			require.NoError(t, err)
		}

		var seen []string
		for c, err := range store.WatchKey(ctx, "k", kv.From(first)) {
			require.NoError(t, err)
			if c.Kind != kv.Synced {
				seen = append(seen, fmt.Sprintf("%v %s=%s %t", c.Kind, c.Entry.Key, c.Entry.Value, c.Last))
			}
			if c.Kind == kv.Delete {
				break
			}
		}
		require.Equal(t, []string{"Delete k= true"}, seen)
	})
}

// Clients of any release may read it, and the older ones refuse bytes after a value.
func TestAMapStoresABareTimeWithoutATrailer(t *testing.T) {
	testsize.Medium(t)
	inBubble(t, func(t *testing.T, r *rig) {
		ctx, store := r.within(time.Minute), r.dial("alice").KV("alice/")
		at := time.Date(2030, 1, 2, 0, 30, 0, 0, time.FixedZone("", 49500))
		_, err := kv.MapOf[time.Time](store).Put(ctx, "k", at)
		require.NoError(t, err)

		want, err := wire.Marshal(at)
		require.NoError(t, err)
		stored, err := store.Get(ctx, "k")
		require.NoError(t, err)
		require.Equal(t, want, stored.Value)
	})
}

func TestAnUpdateEndsNoLifetimeUnlessItIsToldTo(t *testing.T) {
	testsize.Medium(t)
	withCharter(t, charterOf(4), func(t *testing.T, r *rig) {
		ctx, counts := r.within(time.Minute), kv.MapOf[int](r.dial("alice").KV("alice/"))
		update := func(key string, opts ...kv.PutOption) error {
			_, err := counts.Update(ctx, key, func(n *int) error { *n++; return nil }, opts...)
			return err
		}

		require.NoError(t, update("k", kv.TTL(time.Hour)))
		err := update("k")
		require.ErrorIs(t, err, consensus.ErrInvalid)
		require.ErrorContains(t, err, "the key expires")

		require.NoError(t, update("k", kv.TTL(time.Hour)))
		require.NoError(t, update("k", kv.Permanent()))
		require.NoError(t, update("k"))
		require.NoError(t, update("new"))
		n, _, err := counts.Get(ctx, "k")
		require.NoError(t, err)
		require.Equal(t, 4, n)
	})
}
