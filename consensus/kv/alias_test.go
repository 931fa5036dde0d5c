package kv_test

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node/nodetest"
)

// Buffers are used again, and values are changed in place.
func scribble(b []byte) { copy(b, bytes.Repeat([]byte("#"), len(b))) }

func TestATransactionKeepsNothingOfItsCallersBuffers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := nodetest.Single(t).KV("")
		_, err := k.Txn(t.Context(), func(tx *kv.Tx) error {
			buf := []byte("one")
			tx.Put("a", buf)
			copy(buf, "two")
			tx.Put("b", buf)
			scribble(buf)
			e, err := tx.Get("b")
			require.Equal(t, "two", string(e.Value))
			scribble(e.Value)
			return err
		})
		require.NoError(t, err)
		for key, want := range map[string]string{"a": "one", "b": "two"} {
			e, err := k.Get(t.Context(), key)
			require.NoError(t, err)
			require.Equal(t, want, string(e.Value))
		}
	})
}

func TestWhatACallReturnsIsItsCallersOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := nodetest.Single(t).KV("")
		buf := []byte("first")
		e, err := k.Append(t.Context(), "d/", buf)
		require.NoError(t, err)
		scribble(buf)
		require.Equal(t, "first", string(e.Value))
		for range 2 { // the cluster keeps the first answer
			old, err := k.Swap(t.Context(), e.Key, []byte("second"), kv.OnceKey("swap"))
			require.NoError(t, err)
			require.Equal(t, "first", string(old.Value))
			scribble(old.Value)
		}
		for range 2 { // and its history, for all who watch
			for ch, err := range k.Watch(t.Context(), "", kv.From(e.Rev)) {
				require.NoError(t, err)
				require.Equal(t, "second", string(ch.Entry.Value))
				require.Equal(t, "first", string(ch.Prev.Value))
				scribble(ch.Entry.Value)
				scribble(ch.Prev.Value)
				break
			}
		}
		one, two := changes(t, k, ""), changes(t, k, "")
		for _, seen := range []<-chan kv.Change{one, two} { // the present state
			scribble((<-seen).Entry.Value)
		}
		_, err = k.Put(t.Context(), e.Key, []byte("third"))
		require.NoError(t, err)
		for _, seen := range []<-chan kv.Change{one, two} {
			ch := <-seen
			require.Equal(t, "third", string(ch.Entry.Value))
			require.Equal(t, "second", string(ch.Prev.Value))
			scribble(ch.Entry.Value)
			scribble(ch.Prev.Value)
		}
	})
}

func TestTheOutcomeOfALostAppendHasTheValueThatWasAppended(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 3)
		buf := []byte("value")
		err := unanswered(t, c, func(ctx context.Context, i int) error {
			_, err := c.Node(i).KV("").Append(ctx, "d/", buf)
			return err
		})
		scribble(buf)
		e, err := consensus.Retry[kv.Entry](t.Context(), err)
		require.NoError(t, err)
		require.Equal(t, "value", string(e.Value))
	})
}
