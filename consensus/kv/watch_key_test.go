package kv_test

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestWatchKeyTellsOnlyItsKeyAndMarksItsLastChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		n := nodetest.New(t, 1).Node(0)
		k := n.KV("app/")
		watch := func(key string, opts ...kv.ReadOption) (expect func(...string)) {
			next, stop := iter.Pull2(k.WatchKey(ctx, key, opts...))
			t.Cleanup(stop)
			return func(want ...string) {
				t.Helper()
				for len(want) > 0 {
					c, err, _ := next()
					require.NoError(t, err)
					got := fmt.Sprintf("%v %s=%s last=%t", c.Kind, c.Entry.Key, c.Entry.Value, c.Last)
					if c.Kind == kv.Synced {
						if got = "Synced"; want[0] != got {
							continue // a sign of life
						}
					}
					require.Equal(t, want[0], got)
					want = want[1:]
				}
			}
		}
		start := writeAll(t, k, "k1", "a", "k10", "b")
		one := watch("k1", kv.Resync())
		one("Init k1=a last=false", "Synced")
		absent := watch("k")
		absent("Synced")
		var saved bytes.Buffer
		require.NoError(t, n.Admin().Snapshot(ctx, &saved))

		writeAll(t, k, "k10", "c")
		writeAll(t, k, "k1", "d", "k10", "e", "k1", "f", "k11", "g")
		require.NoError(t, second(k.Delete(ctx, "k1")))
		writeAll(t, k, "k", "h")
		for _, expect := range []func(...string){one, watch("k1", kv.From(start))} {
			expect("Put k1=d last=false", "Put k1=f last=true", "Delete k1= last=true")
		}
		absent("Put k=h last=true")

		require.NoError(t, n.Admin().Restore(ctx, &saved))
		one("Put k1=a last=true", "Synced")
		writeAll(t, k, "k10", "i", "k1", "j")
		one("Put k1=j last=true")
	})
}
