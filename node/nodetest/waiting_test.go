package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

func TestLoopsDrainABacklogOfParents(t *testing.T) {
	for _, source := range []string{"producers", "a fan-out"} {
		t.Run(source, func(t *testing.T) {
			withLoopRig(t, 1, func(t *testing.T, r *loopRig) {
				ctx, size, children := r.fanOut(), 250_000, 30
				if source == "producers" {
					ctx, size, children = t.Context(), 80_000, 120
				}
				total := r.fill(ctx, r.parents, size)
				r.sendMail(40)
				r.handle(r.parents, workqueue.Workers{N: 4}, r.loop(r.mail, children))

				r.finishes(r.parents, total, 5*time.Minute, 4*children)
				require.NotContains(t, diagnosed(t, r.Node(0)), "children_repeated")
			})
		})
	}
}

func TestOneLongLoopRestartsOnceAndIsOnlyNoted(t *testing.T) {
	withLoopRig(t, 1, func(t *testing.T, r *loopRig) {
		r.crowd(1)
		r.sendMail(1)
		r.handle(r.parents, workqueue.Workers{N: 1}, r.loop(r.mail, 400))

		time.Sleep(2 * time.Minute)
		require.Contains(t, diagnosed(t, r.Node(0)), "note children_repeated")
		time.Sleep(4 * time.Minute)
		require.Equal(t, 1, r.stats(r.parents).Running)
		require.NotContains(t, diagnosed(t, r.Node(0)), "children_repeated")

		r.finishes(r.parents, 1, 2*time.Minute, 25)
		require.EqualValues(t, r.repeats, r.repeatedMetric("parents"))
		require.Equal(t, 1, r.log.Count(learnedLine))
	})
}

// One loop needs 40 s. Several that always shared the room would all time out, and never finish. Now and then two
// begin within the same moment, before either waits, and then both repeat their children once.
func TestLoopsWithATimeoutTakeTurns(t *testing.T) {
	withLoopRig(t, 1, func(t *testing.T, r *loopRig) {
		r.crowd(8, workqueue.Timeout(time.Minute))
		r.sendMail(1)
		r.handle(r.parents, workqueue.Workers{N: 8}, r.loop(r.mail, 40))
		r.finishes(r.parents, 8, 15*time.Minute, 8*40)
	})
}

// A deadlock would last for the two minutes of a wait.
func TestLoopsLeaveAWorkerForChildrenInTheirOwnQueue(t *testing.T) {
	withLoopRig(t, 1, func(t *testing.T, r *loopRig) {
		r.crowd(6)
		var finished atomic.Int64
		r.handle(r.parents, workqueue.Workers{N: 2}, func(ctx context.Context, task *bytesTask) error {
			if len(task.Payload) == childBytes {
				time.Sleep(100 * time.Millisecond)
				return nil
			}
			err := r.loop(r.parents, 60)(ctx, task)
			if err == nil {
				finished.Add(1)
			}
			return err
		})

		time.Sleep(110 * time.Second)
		r.summary(r.parents)
		require.EqualValues(t, 6, finished.Load())
	})
}

// The loops of two queues do not give way to each other, so both would wait.
func TestLoopsLeaveAWorkerOfASharedPool(t *testing.T) {
	withLoopRig(t, 1, func(t *testing.T, r *loopRig) {
		others := r.queue(0, "others")
		_, err := others.SubmitSlice(t.Context(), make([][]byte, 3))
		require.NoError(t, err)
		r.crowd(3)

		pool := workqueue.NewPool(2)
		r.handle(others, workqueue.Workers{Pool: pool}, r.loop(r.mail, 60))
		r.handle(r.parents, workqueue.Workers{Pool: pool}, r.loop(r.mail, 60))
		r.handle(r.mail, workqueue.Workers{Pool: pool}, func(context.Context, *bytesTask) error {
			time.Sleep(100 * time.Millisecond)
			return nil
		})
		r.finishes(r.parents, 3, 110*time.Second, 120)
		r.finishes(others, 3, 110*time.Second, 120)
	})
}

// Eight submits of one attempt wait at once, and take only one worker of the pool.
func TestALoopWaitsInSeveralGoroutinesWithADerivedContext(t *testing.T) {
	withLoopRig(t, 1, func(t *testing.T, r *loopRig) {
		r.crowd(1)
		pool := workqueue.NewPool(2)
		r.handle(r.mail, workqueue.Workers{Pool: pool}, takesASecond)
		r.handle(r.parents, workqueue.Workers{Pool: pool}, func(ctx context.Context, task *bytesTask) error {
			ctx, cancel := context.WithTimeout(ctx, time.Hour)
			defer cancel()
			if err := r.submitChild(ctx, r.mail, task, -1); err != nil {
				return err
			}

			var submitters sync.WaitGroup
			errs := make([]error, 8)
			for g := range errs {
				submitters.Go(func() {
					for i := 0; i < 8 && errs[g] == nil; i++ {
						errs[g] = r.submitChild(ctx, r.mail, task, 8*g+i)
					}
				})
			}
			submitters.Wait()
			return errors.Join(errs...)
		})
		r.finishes(r.parents, 1, 3*time.Minute, 25)
	})
}

func TestALoopOfNamedSlicesWaitsAndRepeatsNothing(t *testing.T) {
	withLoopRig(t, 1, func(t *testing.T, r *loopRig) {
		r.crowd(1)
		r.sendMail(2)
		var attempts atomic.Int64
		r.handle(r.parents, workqueue.Workers{N: 1}, func(ctx context.Context, task *bytesTask) error {
			attempts.Add(1)
			page := [][]byte{make([]byte, childBytes), make([]byte, childBytes)}
			for i := range 30 {
				if _, err := r.mail.SubmitSlice(ctx, page, workqueue.OnceKey(fmt.Sprint(task.ID, "/", i))); err != nil {
					return err
				}
			}
			return nil
		})

		r.finishes(r.mail, 60, time.Minute, 0)
		require.EqualValues(t, 2, attempts.Load())
		r.isNotReported()
	})
}

func TestHandlersThatDealWithARefusalGetItAtOnce(t *testing.T) {
	for name, react := range map[string]func(refusal error) error{
		"drop":        func(error) error { return nil },
		"divert":      func(refusal error) error { return workqueue.Discard(refusal) },
		"snooze":      func(error) error { return workqueue.Snooze(10 * time.Second) },
		"retry later": func(refusal error) error { return workqueue.RetryAfter(10*time.Second, refusal) },
	} {
		t.Run(name, func(t *testing.T) {
			withLoopRig(t, 1, func(t *testing.T, r *loopRig) {
				r.crowd(10)
				r.sendMail(2)
				var refusals atomic.Int64
				r.handle(r.parents, workqueue.Workers{N: 1}, func(ctx context.Context, task *bytesTask) error {
					defer time.Sleep(2 * time.Second) // for the next task to find some room
					began := time.Now()
					err := r.loop(r.mail, 100)(ctx, task)
					assert.True(t, isFull(err), "%v", err)
					assert.Less(t, time.Since(began), time.Second)
					refusals.Add(1)
					return react(err)
				})

				time.Sleep(30 * time.Second)
				require.GreaterOrEqual(t, refusals.Load(), int64(10))
				require.Zero(t, r.log.Count(learnedLine))
				require.Equal(t, r.repeats > 0, r.log.Count(repeatingLine) > 0, "%d children were repeated", r.repeats)
			})
		})
	}
}

func TestALoopThatHasWaitedLeavesNoTraceInAClusterWithRoom(t *testing.T) {
	withLoopRig(t, 1, func(t *testing.T, r *loopRig) {
		r.crowd(1)
		r.sendMail(1)
		r.handle(r.parents, workqueue.Workers{N: 4}, r.loop(r.mail, 100))
		r.awaitWaiter()

		require.NoError(t, r.Node(0).Admin().SetLimit(t.Context(), node.LimitMemoryBytes, 128<<20))
		r.finishes(r.parents, 1, 5*time.Second, 25)
		before := r.refusedAttempts()
		_, err := r.parents.SubmitSlice(t.Context(), make([][]byte, 4))
		require.NoError(t, err)
		r.finishes(r.parents, 5, 5*time.Second, 25)
		require.Equal(t, before, r.refusedAttempts())
	})
}

func TestAWaitInVainEndsAndTheClusterIsReportedAsStuck(t *testing.T) {
	withLoopRig(t, 1, func(t *testing.T, r *loopRig) {
		r.crowd(1)
		stopMail := r.sendMail(1)
		r.handle(r.parents, workqueue.Workers{N: 1}, r.loop(r.mail, 400))
		r.awaitWaiter()

		stopMail()
		before := r.refusedAttempts()
		time.Sleep(110 * time.Second)
		require.Equal(t, before, r.refusedAttempts())
		time.Sleep(20 * time.Second)
		require.Greater(t, r.refusedAttempts(), before)
		time.Sleep(8 * time.Minute)
		require.Contains(t, diagnosed(t, r.Node(0)), "memory_stuck")

		// No loop waits for 15 minutes, and then the next one does.
		r.sendMail(5)
		time.Sleep(6 * time.Minute)
		require.Zero(t, r.stats(r.parents).Succeeded)
		r.finishes(r.parents, 1, 4*time.Minute, math.MaxInt)
	})
}

func TestAWaitEndsWithHandleAndWithLeave(t *testing.T) {
	withLoopRig(t, 2, func(t *testing.T, r *loopRig) {
		r.crowd(1)
		r.sendMail(1)
		parents, mail := r.queue(1, "parents"), r.queue(1, "mail")
		stop := r.handle(parents, workqueue.Workers{N: 1}, r.loop(mail, 400))
		r.awaitWaiter()

		began := time.Now()
		stop()
		require.Less(t, time.Since(began), time.Second)

		r.handle(parents, workqueue.Workers{N: 1}, r.loop(mail, 400))
		r.awaitWaiter()
		began = time.Now()
		require.NoError(t, r.Node(1).Leave(t.Context()))
		t.Log("Leave took", time.Since(began))
		require.Less(t, time.Since(began), 10*time.Second)
		require.Zero(t, r.stats(r.parents).Retry)
	})
}

// The handler gives up each submit after a moment, as a request does whose client has gone.
func TestAnAbandonedWaitReturnsTheRefusal(t *testing.T) {
	withLoopRig(t, 1, func(t *testing.T, r *loopRig) {
		r.crowd(1)
		stopMail := r.sendMail(1)
		var impatient atomic.Bool
		r.handle(r.parents, workqueue.Workers{N: 1}, func(ctx context.Context, task *bytesTask) error {
			if impatient.CompareAndSwap(false, true) {
				return r.loop(r.mail, 100)(ctx, task)
			}
			if err := r.submitChild(ctx, r.mail, task, 0); err != nil {
				return err
			}
			stopMail()
			r.fill(r.fanOut(), r.mail, childBytes)

			var callers sync.WaitGroup
			for range 200 {
				callers.Go(func() {
					ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
					defer cancel()
					_, err := r.mail.Submit(ctx, make([]byte, 2*childBytes))
					assert.True(t, isFull(err), "%v", err)
					assert.Error(t, ctx.Err())
				})
			}
			callers.Wait()
			return nil
		})
		r.finishes(r.parents, 1, 30*time.Second, 1)
	})
}
