package workqueue

import (
	"fmt"
	"iter"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
)

func three(from int) iter.Seq2[load, []TaskOption] {
	return func(yield func(load, []TaskOption) bool) {
		for i := range 3 {
			if !yield(load{from + i}, nil) {
				return
			}
		}
	}
}

func TestASubmitWithAOnceKeyIsMadeOnce(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		a, err := Open[load](nodes[0], "q", Config{})
		require.NoError(t, err)
		b, err := Open[load](nodes[1], "q", Config{})
		require.NoError(t, err)
		ctx := t.Context()
		first, err := a.Submit(ctx, load{1}, OnceKey("order-1"), Delay(time.Second))
		require.NoError(t, err)
		pass(5 * time.Second)
		again, err := b.Submit(ctx, load{1}, OnceKey("order-1"), Delay(time.Second))
		require.NoError(t, err, "from another node, and a delay counts from there")
		require.Equal(t, first, again)
		_, err = b.Submit(ctx, load{2}, OnceKey("order-1"))
		require.ErrorIs(t, err, consensus.ErrKeyTaken)

		ids, err := a.SubmitAll(ctx, three(10), OnceKey("batch"))
		require.NoError(t, err)
		same, err := b.SubmitAll(ctx, three(10), OnceKey("batch"))
		require.NoError(t, err)
		require.Equal(t, ids, same)
		_, err = b.SubmitAll(ctx, three(11), OnceKey("batch"))
		require.ErrorIs(t, err, consensus.ErrKeyTaken)

		// Named calls among many that share commands: each is the call that it names.
		var wg sync.WaitGroup
		for i := range 40 {
			wg.Go(func() {
				q := []*Queue[load]{a, b}[i%2]
				if _, err := q.Submit(ctx, load{i}); err != nil {
					t.Error(err)
				}
				id, err := q.Submit(ctx, load{100 + i/4}, OnceKey(fmt.Sprint("many ", i/4)))
				if err != nil || id == "" {
					t.Error(id, err)
				}
			})
		}
		wg.Wait()
		st, err := a.Stats(ctx)
		require.NoError(t, err)
		require.Equal(t, 1+3+40+10, st.Ready+st.Scheduled)
	})
}

func TestAOnceKeyThatCannotBeKeptIsRefused(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		q, err := Open[load](nodes[0], "q", Config{})
		require.NoError(t, err)
		fast, err := Open[load](nodes[0], "fast", Config{Mode: Volatile})
		require.NoError(t, err)
		ctx := t.Context()
		_, err = q.Submit(ctx, load{1}, OnceKey(""))
		require.ErrorIs(t, err, consensus.ErrInvalid)
		_, err = q.SubmitAll(ctx, three(1), OnceKey("a\x00b"))
		require.ErrorIs(t, err, consensus.ErrInvalid)
		_, err = q.SubmitAll(ctx, func(yield func(load, []TaskOption) bool) { yield(load{1}, []TaskOption{OnceKey("k")}) })
		require.ErrorIs(t, err, consensus.ErrInvalid)
		_, err = fast.Submit(ctx, load{1}, OnceKey("k"))
		require.ErrorIs(t, err, consensus.ErrInvalid)
		_, err = fast.SubmitAll(ctx, three(1), OnceKey("k"))
		require.ErrorIs(t, err, consensus.ErrInvalid)
		st, err := q.Stats(ctx)
		require.NoError(t, err)
		require.Zero(t, st.Ready)
	})
}

func TestOptionsOfABatchAreForAllOfIt(t *testing.T) {
	inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		q, err := Open[load](nodes[0], "q", Config{Mode: mode})
		require.NoError(t, err)
		_, err = q.SubmitAll(t.Context(), func(yield func(load, []TaskOption) bool) {
			_ = yield(load{1}, nil) && yield(load{2}, []TaskOption{Delay(0)}) && yield(load{3}, nil)
		}, Delay(time.Hour))
		require.NoError(t, err)
		st, err := q.Stats(t.Context())
		require.NoError(t, err)
		require.Equal(t, []int{2, 1}, []int{st.Scheduled, st.Ready}, "a task's own option goes before that of all")
	})
}

// Go walks through a map in another order each time.
func TestAPayloadWithMapsMayBeSubmittedAgain(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		type order struct{ Items map[int]map[string]int }
		q, err := Open[order](nodes[0], "jobs", Config{})
		require.NoError(t, err)
		o := order{map[int]map[string]int{}}
		for i := range 20 {
			o.Items[i] = map[string]int{"a": i, "b": 1, "c" + strconv.Itoa(i): 2}
		}
		first, err := q.Submit(t.Context(), o, OnceKey("order 1"))
		require.NoError(t, err)
		for range 10 {
			id, err := q.Submit(t.Context(), o, OnceKey("order 1"))
			require.NoError(t, err)
			require.Equal(t, first, id)
		}
	})
}
