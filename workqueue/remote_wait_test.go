package workqueue

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/workqueue/internal/peermsg"
)

func TestManyWaitersForVolatileTasksHoldFewCalls(t *testing.T) {
	testsize.Medium(t)
	for _, polls := range []bool{true, false} {
		t.Run(fmt.Sprint("the origin answers polls: ", polls), func(t *testing.T) {
			bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
				cfg, calls, patience := Config{Mode: Volatile}, 0, time.Second
				w.set(func() {
					if !polls {
						delete(nodes[0].peer.handlers, peermsg.MethodPoll)
						patience = time.Minute
					}
					w.meddle = func(_, _, method string, answer bool) (bool, time.Duration) {
						if method == peermsg.MethodWait && !answer {
							calls++
						}
						return false, 0
					}
				})
				origin, ids := submitPayouts(t, nodes[0], cfg, 300)
				q, err := Open[newPayout](nodes[1], "jobs", cfg)
				require.NoError(t, err)
				errs := make(chan error, len(ids))
				for _, id := range ids[1:] {
					w.work.Go(func() { _, err := q.Wait(t.Context(), id); errs <- err })
				}
				pass(time.Second)
				w.set(func() { require.Equal(t, 128, calls) })

				time.AfterFunc(time.Second/2, func() { _ = origin.Cancel(t.Context(), ids[0], "not needed") })
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()
				r, err := q.Wait(ctx, ids[0])
				require.NoError(t, err, "the last waiter does not wait for the tasks of the others")
				require.Equal(t, "not needed", r.Err)
				require.Empty(t, errs)

				nodes[0].kill()
				w.bury(nodes[0])
				pass(15 * time.Second)
				require.Len(t, errs, len(ids)-1)
				for range ids[1:] {
					require.ErrorIs(t, <-errs, ErrNotFound)
				}
			})
		})
	}
}
