package nodetest_test

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

// A newsletter shares its queue with orders, which would lose their tiny receipt to a refusal.
func TestAWaitingLoopDoesNotGetOtherTasksRefused(t *testing.T) {
	for name, react := range map[string]func(refusal error) error{
		"drop":        func(error) error { return nil },
		"one attempt": func(refusal error) error { return refusal },
	} {
		t.Run(name, func(t *testing.T) {
			withLoopRig(t, 1, func(t *testing.T, r *loopRig) {
				const orders = 30
				for i := range orders {
					delay := workqueue.Delay(time.Duration(30+2*i) * time.Second)
					_, err := r.parents.Submit(t.Context(), []byte("order"), delay, workqueue.MaxAttempts(1))
					require.NoError(t, err)
				}
				r.crowd(1)
				r.sendMail(1)

				var receipts atomic.Int64
				r.handle(r.parents, workqueue.Workers{N: 4}, func(ctx context.Context, task *bytesTask) error {
					if len(task.Payload) == 0 {
						return r.loop(r.mail, 400)(ctx, task)
					}
					if _, err := r.mail.Submit(ctx, []byte("receipt")); err != nil {
						return react(err)
					}
					receipts.Add(1)
					return nil
				})
				r.awaitWaiter()

				time.Sleep(80 * time.Second)
				require.Greater(t, receipts.Load(), int64(orders/2), "most fit in the gap that the large children leave")
			})
		})
	}
}

func TestATaskThatDropsRefusedChildrenFinishesAfterAnotherHasRestarted(t *testing.T) {
	withLoopRig(t, 1, func(t *testing.T, r *loopRig) {
		_, err := r.parents.Submit(t.Context(), []byte("broadcast"), workqueue.Delay(2*time.Minute), workqueue.Timeout(time.Minute))
		require.NoError(t, err)
		r.crowd(1)
		r.sendMail(1)

		var attempts atomic.Int64
		r.handle(r.parents, workqueue.Workers{N: 4}, func(ctx context.Context, task *bytesTask) error {
			if len(task.Payload) == 0 {
				return r.loop(r.mail, 30)(ctx, task)
			}

			attempts.Add(1)
			for i := range 400 {
				if err := r.submitChild(ctx, r.mail, task, i); err != nil && !isFull(err) {
					return err
				}
			}
			return nil
		})

		r.finishes(r.parents, 2, 4*time.Minute, 25)
		require.Equal(t, 1, r.log.Count(learnedLine))
		require.EqualValues(t, 1, attempts.Load())
	})
}

// Each new parent would repeat its first children if only restarted tasks waited.
func TestParentsThatKeepArrivingWaitInTheirFirstAttempt(t *testing.T) {
	withLoopRig(t, 1, func(t *testing.T, r *loopRig) {
		const parents = 30
		for i := range parents {
			_, err := r.parents.Submit(t.Context(), nil, workqueue.Delay(time.Duration(20+8*i)*time.Second))
			require.NoError(t, err)
		}
		r.crowd(1)
		r.sendMail(4)
		r.handle(r.parents, workqueue.Workers{N: 4}, r.loop(r.mail, 30))
		r.finishes(r.parents, 1+parents, 6*time.Minute, 25)
	})
}

// At a distance the deadline often ends a try, whose outcome is then unknown.
func TestAHandlersOwnDeadlineAfterAWaitCostsNoAttempt(t *testing.T) {
	withLoopRig(t, 2, func(t *testing.T, r *loopRig) {
		r.crowd(1, workqueue.MaxAttempts(2))
		r.sendMail(1)
		parents, mail := r.queue(1, "parents"), r.queue(1, "mail")
		r.SetLinks(memnet.Rule{Delay: 40 * time.Millisecond})

		var attempts atomic.Int64
		r.handle(parents, workqueue.Workers{N: 1}, func(ctx context.Context, task *bytesTask) error {
			ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
			defer cancel()

			attempts.Add(1)
			err := r.loop(mail, 400)(ctx, task)
			if ctx.Err() != nil {
				return fmt.Errorf("newsletter: %w", ctx.Err())
			}
			return err
		})

		time.Sleep(2 * time.Minute)
		require.Greater(t, attempts.Load(), int64(3))
		require.Zero(t, r.stats(r.parents).Dead)
	})
}

// The rows come from a query with a deadline, which the context of the submits does not show.
func TestADeadlineThatTheSubmitsDoNotHaveKillsNoLoop(t *testing.T) {
	withLoopRig(t, 1, func(t *testing.T, r *loopRig) {
		r.crowd(1, workqueue.MaxAttempts(2))
		r.sendMail(1)
		r.handle(r.parents, workqueue.Workers{N: 1}, func(ctx context.Context, task *bytesTask) error {
			query, cancel := context.WithTimeout(ctx, 10*time.Second)
			defer cancel()

			for i := 0; i < 100 && query.Err() == nil; i++ {
				if err := r.submitChild(ctx, r.mail, task, i); err != nil {
					return err
				}
			}
			return query.Err()
		})

		time.Sleep(2 * time.Minute)
		require.NoError(t, r.Node(0).Admin().SetLimit(t.Context(), node.LimitMemoryBytes, 128<<20))
		r.finishes(r.parents, 1, time.Minute, math.MaxInt)
	})
}
