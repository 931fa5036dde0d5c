package site_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/sitetest"
)

// putLarge writes n values of 32 KiB in one transaction.
func putLarge(t *testing.T, store *kv.KV, n int) kv.Rev {
	return must(store.Txn(t.Context(), func(tx *kv.Tx) error {
		for i := range n {
			tx.Put(strconv.Itoa(i), make([]byte, 32<<10))
		}
		return nil
	}))(t)
}

func TestAMirrorWritesALargeCommandOnlyForALargeTransaction(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, r := pair(f, exportSource)
		source, local := nyc.Node(0).KV("src/"), fra.Node(0).KV("")
		from, rev := must(local.Put(t.Context(), "mark", nil))(t), putLarge(t, source, 8)
		startMirror(t, r, "copy/")
		awaitMirror(t, r, "copy/", rev)
		putLarge(t, source, 8)
		var ends []string
		for c, err := range local.Watch(within(t, time.Minute), "copy/", kv.From(from)) {
			require.NoError(t, err)
			if c.Kind == kv.Put && c.Last {
				ends = append(ends, c.Entry.Key)
			}
			if len(ends) == 3 {
				break
			}
		}
		require.Equal(t, []string{"copy/3", "copy/7", "copy/7"}, ends, "only the first copy is split")
	})
}

func TestAMirrorInAFullStoreStaysWholeUntilItsSourceFits(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, r := pair(f, exportSource)
		require.NoError(t, fra.Node(0).Admin().SetLimit(t.Context(), node.LimitKeyBytes, 200<<10))
		startMirror(t, r, "copy/")
		awaitMirror(t, r, "copy/", 0)
		source := nyc.Node(0).KV("src/")
		putLarge(t, source, 7)
		time.Sleep(15 * time.Second)
		require.Empty(t, keysOf(t, fra.Node(0), "copy/"))
		require.True(t, must(r.Mirrored(t.Context(), "copy/"))(t).Synced)
		awaitMirror(t, r, "copy/", must(source.Put(t.Context(), "0", nil))(t))
		require.Len(t, keysOf(t, fra.Node(0), "copy/"), 7)
	})
}

func TestAMirrorStaysWholeWhenItsSourceShrinksAndStillDoesNotFit(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, r := pair(f, exportSource)
		require.NoError(t, fra.Node(0).Admin().SetLimit(t.Context(), node.LimitKeyBytes, 200<<10))
		startMirror(t, r, "copy/")
		awaitMirror(t, r, "copy/", 0)
		source := nyc.Node(0).KV("src/")
		putLarge(t, source, 8)
		must(source.Put(t.Context(), "0", nil))(t)
		time.Sleep(15 * time.Second)
		require.True(t, must(r.Mirrored(t.Context(), "copy/"))(t).Synced)
		require.Empty(t, keysOf(t, fra.Node(0), "copy/"))
		awaitMirror(t, r, "copy/", must(source.Put(t.Context(), "1", nil))(t))
		require.Len(t, keysOf(t, fra.Node(0), "copy/"), 8)
	})
}
