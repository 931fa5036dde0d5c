package workqueue

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Each call that ends wakes another in vain, which must not lose its place by that.
func TestCallsOfReserveAreServedInOrder(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		q, err := Open[int](nodes[0], "jobs", Config{})
		require.NoError(t, err)
		const calls = 7
		served := make(chan int, calls)
		for call := range calls {
			w.work.Go(func() {
				if r, err := q.Reserve(t.Context(), time.Minute); err == nil && r.Ack(t.Context()) == nil {
					served <- call
				}
			})
			time.Sleep(time.Second)
		}

		for call := range calls {
			_, err := q.Submit(t.Context(), call)
			require.NoError(t, err)
			require.Equal(t, call, <-served)
			time.Sleep(time.Second)
		}
	})
}

func TestReserveAndHandleOnOneNodeBothGetTasks(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		q, err := Open[int](nodes[0], "jobs", Config{})
		require.NoError(t, err)
		served := make(chan string, 2)
		w.work.Go(func() {
			if _, err := q.Reserve(t.Context(), time.Minute); err == nil {
				served <- "Reserve"
			}
		})
		time.Sleep(time.Second)
		w.work.Go(func() {
			_ = q.Handle(t.Context(), func(context.Context, *Task[int]) error {
				served <- "Handle"
				return nil
			}, Workers{N: 4})
		})

		for _, want := range []string{"Reserve", "Handle"} {
			time.Sleep(time.Second)
			_, err := q.Submit(t.Context(), 0)
			require.NoError(t, err)
			require.Equal(t, want, <-served)
		}
	})
}
