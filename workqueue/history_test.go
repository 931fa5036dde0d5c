package workqueue_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

func TestEndsHasTheResultsOfWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		q, err := workqueue.Open[string](nodetest.Single(t), "jobs", workqueue.Config{})
		require.NoError(t, err)

		waited := map[workqueue.TaskID]workqueue.Result{}
		end := func(how func(workqueue.TaskID), opts ...workqueue.TaskOption) {
			id, err := q.Submit(ctx, "x", opts...)
			require.NoError(t, err)
			how(id)
			waited[id], err = q.Wait(ctx, id)
			require.NoError(t, err)
		}
		reserve := func() *workqueue.Reservation[string] {
			r, err := q.Reserve(ctx, time.Second)
			require.NoError(t, err)
			return r
		}

		end(func(workqueue.TaskID) { require.NoError(t, reserve().Ack(ctx)) })
		for _, text := range []string{"", "a reason"} {
			end(func(workqueue.TaskID) { require.NoError(t, reserve().Nack(ctx, workqueue.Dead(errors.New(text)))) })
			end(func(workqueue.TaskID) { require.NoError(t, reserve().Nack(ctx, workqueue.Discard(errors.New(text)))) })
			end(func(id workqueue.TaskID) { require.NoError(t, q.Cancel(ctx, id, text)) })
		}
		end(func(workqueue.TaskID) {}, workqueue.Deadline(time.Now().Add(time.Second)))
		end(func(id workqueue.TaskID) {
			reserve()
			require.NoError(t, q.Cancel(ctx, id, ""))
		})

		for e, err := range q.Ends(ctx, "") {
			require.NoError(t, err)
			require.Equal(t, waited[e.Task.ID], e.Result)
			if delete(waited, e.Task.ID); len(waited) == 0 {
				break
			}
		}
	})
}

func TestASearchEndsAlthoughProducersOutrunIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 2, nodetest.Configure(func(i int, cfg *node.Config) { cfg.ClientOnly = i == 1 }))
		near, err := workqueue.Open[string](c.Node(0), "documents", workqueue.Config{})
		require.NoError(t, err)
		far, err := workqueue.Open[string](c.Node(1), "documents", workqueue.Config{})
		require.NoError(t, err)
		c.SetLinks(memnet.Rule{Delay: 50 * time.Millisecond})

		// Each document takes a round trip of its own, in which two more arrive.
		documents := slices.Repeat([]string{strings.Repeat("x", 64<<10)}, 2)
		match := workqueue.Filter{PayloadContains: "invoice"}
		produce := func() {
			_, err := near.SubmitSlice(t.Context(), documents)
			require.NoError(t, err)
		}
		outrun := func(search func() (int, error)) {
			produce()
			_, err := near.Submit(t.Context(), "invoice")
			require.NoError(t, err)

			found := make(chan int, 1)
			go func() {
				n, _ := search()
				found <- n
			}()
			for i := 0; len(found) == 0; i++ {
				require.Less(t, i, 100, "the search does not end")
				produce()
				time.Sleep(100 * time.Millisecond)
			}
			require.Equal(t, 1, <-found)

			_, err = near.Purge(t.Context(), workqueue.Filter{States: []string{"ready"}})
			require.NoError(t, err)
		}

		outrun(func() (n int, err error) {
			for _, err = range far.List(t.Context(), match) {
				n++
			}
			return n, err
		})
		outrun(func() (int, error) { return far.CancelAll(t.Context(), match, "withdrawn") })
	})
}

func TestANilQueueOrNodeIsNotTouchedEarly(t *testing.T) {
	var q *workqueue.Queue[int]
	require.NotNil(t, q.List(t.Context(), workqueue.Filter{}))
	require.NotNil(t, q.Progress(t.Context()))
	require.NotNil(t, q.GroupProgress(t.Context(), "d1"))

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := (*node.Node)(nil).Metrics(ended)
	require.ErrorIs(t, err, context.Canceled)
}
