package kv_test

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
)

// writeAll puts the values in one transaction. An empty value deletes its key.
func writeAll(t *testing.T, k *kv.KV, keysAndValues ...string) kv.Rev {
	rev, err := k.Txn(t.Context(), func(tx *kv.Tx) error {
		for i := 0; i < len(keysAndValues); i += 2 {
			if key, value := keysAndValues[i], keysAndValues[i+1]; value == "" {
				tx.Delete(key)
			} else {
				tx.Put(key, []byte(value))
			}
		}
		return nil
	})
	require.NoError(t, err)
	return rev
}

func TestResyncDeliversTheDifferenceAndGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		k := n.KV("config/")
		writeAll(t, k, "same", "1", "changed", "1", "gone", "1")
		var backup bytes.Buffer
		require.NoError(t, n.Admin().Snapshot(t.Context(), &backup))

		// Each step runs when the watcher has been told all before it, and holds the watcher up.
		steps := []func(){
			func() {
				writeAll(t, k, "changed", "2", "gone", "", "new", "1", "brief", "1")
				require.NoError(t, k.Compact(t.Context(), writeAll(t, k, "brief", "")))
			},
			func() { writeAll(t, k, "new", "2") },
			func() { require.NoError(t, n.Admin().Restore(t.Context(), &backup)) },
		}
		var seen []string
		for c, err := range k.Watch(t.Context(), "", kv.Resync()) {
			require.NoError(t, err)
			if c.Kind != kv.Synced {
				prev := "-"
				if c.Prev != nil {
					prev = string(c.Prev.Value)
				}
				seen = append(seen, fmt.Sprintf("%v %s %s>%s resynced=%t last=%t", c.Kind, c.Entry.Key, prev, c.Entry.Value, c.Resynced, c.Last))
				scribble(c.Entry.Value)
				continue
			}
			if len(steps) == 0 && c.Resynced {
				break
			}
			if len(steps) > 0 {
				steps[0]()
				steps = steps[1:]
			}
		}
		require.Equal(t, []string{
			"Init changed ->1 resynced=false last=false",
			"Init gone ->1 resynced=false last=false",
			"Init same ->1 resynced=false last=false",
			"Delete gone 1> resynced=true last=false",
			"Put changed 1>2 resynced=true last=false",
			"Put new ->1 resynced=true last=true",
			"Put new 1>2 resynced=false last=true",
			"Delete new 2> resynced=true last=false",
			"Put changed 2>1 resynced=true last=false",
			"Put gone ->1 resynced=true last=false",
			"Put same 1>1 resynced=true last=true",
		}, seen)

		require.ErrorIs(t, first(k.Watch(t.Context(), "", kv.Resync(), kv.From(1))), consensus.ErrInvalid)
		require.ErrorIs(t, first(k.Scan(t.Context(), "", kv.Resync())), consensus.ErrInvalid)
	})
}

func awaitSnapshot[T any](t *testing.T, v *kv.View[T], want func(kv.Snapshot[T]) bool) (last kv.Snapshot[T]) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for s, err := range v.Updates(ctx) {
		require.NoError(t, err)
		if last = s; want(s) {
			break
		}
	}
	return last
}

func TestAViewReportsAnOutageAndCatchesUp(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := withClient(t)
		k := c.Node(0).KV("config/")
		writeAll(t, k, "a", "1", "b", "1")
		loading, cancel := context.WithCancel(t.Context())
		v, err := c.Node(3).KV("config/").View(loading, "")
		cancel()
		require.NoError(t, err)
		defer v.Close()
		before := v.Snapshot()
		time.Sleep(10 * time.Second)
		require.False(t, v.Snapshot().Stale)
		require.Less(t, v.Age(), 5*time.Second)

		c.Isolate(3)
		awaitSnapshot(t, v, func(s kv.Snapshot[[]byte]) bool { return s.Stale })
		require.GreaterOrEqual(t, v.Age(), 5*time.Second)
		require.NoError(t, k.Compact(t.Context(), writeAll(t, k, "a", "2", "b", "")))
		value, _, err := v.Get("b")
		require.NoError(t, err)
		require.Equal(t, "1", string(value))
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = c.Node(3).KV("config/").View(short, "")
		require.ErrorIs(t, err, consensus.ErrNoQuorum)

		c.Heal()
		after := awaitSnapshot(t, v, func(s kv.Snapshot[[]byte]) bool { return !s.Stale })
		require.Equal(t, map[string][]byte{"a": []byte("2")}, maps.Collect(after.All()))
		require.Equal(t, map[string][]byte{"a": []byte("1"), "b": []byte("1")}, maps.Collect(before.All()))

		c.Crash(3)
		for _, err = range v.Updates(t.Context()) {
		}
		require.ErrorIs(t, err, consensus.ErrClosed)
		require.True(t, v.Snapshot().Stale)
	})
}

func TestALoopOverALargeSnapshotStopsEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := nodetest.Single(t).KV("")
		m := kv.MapOf[int](k)
		for i := range 256 { // the snapshot's tree then has four leaves
			_, err := m.Put(t.Context(), fmt.Sprintf("%03d", i), i)
			require.NoError(t, err)
		}
		writeAll(t, k, "100", "not msgpack", "200", "not msgpack")
		v, err := m.View(t.Context(), "")
		require.NoError(t, err)
		defer v.Close()

		require.ErrorContains(t, v.Snapshot().Err(), `read "100" as int`)
		seen := 0
		for _, value := range v.Snapshot().All() {
			if seen++; value == 150 {
				break
			}
		}
		require.Equal(t, 150, seen)
	})
}

func TestATypedViewShowsWholeTransactionsAndNamesBadValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := nodetest.Single(t).KV("")
		m := kv.MapOf[int](k)
		v, err := m.View(t.Context(), "")
		require.NoError(t, err)
		var last kv.Rev
		for i := range 20 {
			b, err := m.Encode(i)
			require.NoError(t, err)
			last = writeAll(t, k, "a", string(b), "b", string(b))
			awaitSnapshot(t, v, func(s kv.Snapshot[int]) bool {
				all := maps.Collect(s.All())
				require.Equal(t, all["a"], all["b"])
				return s.Rev >= last
			})
		}
		bad := writeAll(t, k, "a", "not msgpack")
		s := awaitSnapshot(t, v, func(s kv.Snapshot[int]) bool { return s.Rev >= bad })
		require.ErrorContains(t, s.Err(), `read "a" as int`)
		require.Equal(t, map[string]int{"b": 19}, maps.Collect(s.All()))

		v.Close()
		require.ErrorIs(t, v.Err(), consensus.ErrClosed)
		value, rev, err := v.Get("b")
		require.NoError(t, err)
		require.Equal(t, 19, value)
		require.Equal(t, last, rev)
		_, _, err = v.Get("c")
		require.ErrorIs(t, err, kv.ErrNotFound)
		_, err = k.View(t.Context(), string(make([]byte, kv.MaxKey+1)))
		require.ErrorIs(t, err, consensus.ErrInvalid)
	})
}
