package nodetest_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

// The parent is one empty task, and the children keep finishing, so the cluster does not count as stuck.
func TestALoopThatOutlastsItsTimeoutIsReportedOnEveryNode(t *testing.T) {
	withLoopRig(t, 2, func(t *testing.T, r *loopRig) {
		r.crowd(1, workqueue.Timeout(30*time.Second), workqueue.MaxAttempts(2))
		r.sendMail(1)
		stop := r.handle(r.parents, workqueue.Workers{N: 1}, func(ctx context.Context, task *bytesTask) error {
			err := r.loop(r.mail, 400)(ctx, task)
			return cmp.Or(ctx.Err(), err) // an error that would cost an attempt
		})

		time.Sleep(3 * time.Minute)
		r.summary(r.parents)
		r.isReported(1)
		require.Zero(t, r.stats(r.parents).Dead)

		stop()
		time.Sleep(6 * time.Minute)
		require.NotContains(t, diagnosed(t, r.Node(1)), "children_repeated")
	})
}

func TestLoopsThatCannotWaitAreReportedUntilTheyFinish(t *testing.T) {
	for name, work := range map[string]func(context.Context, *loopRig) error{
		"pool of one": func(ctx context.Context, r *loopRig) error {
			return r.parents.Handle(ctx, r.loop(r.mail, 100), workqueue.Workers{Pool: workqueue.NewPool(1)})
		},
		"snooze": func(ctx context.Context, r *loopRig) error {
			return r.parents.Handle(ctx, func(ctx context.Context, task *bytesTask) error {
				if r.loop(r.mail, 100)(ctx, task) != nil {
					return workqueue.Snooze(10 * time.Second)
				}
				return nil
			}, workqueue.Workers{N: 1})
		},
		"own error": func(ctx context.Context, r *loopRig) error {
			return r.parents.Handle(ctx, func(ctx context.Context, task *bytesTask) error {
				if r.loop(r.mail, 100)(ctx, task) != nil {
					return workqueue.RetryAfter(15*time.Second, errors.New("busy"))
				}
				return nil
			}, workqueue.Workers{N: 1})
		},
		"batch": func(ctx context.Context, r *loopRig) error {
			return r.parents.HandleBatch(ctx, func(ctx context.Context, tasks []*workqueue.BatchTask[[]byte]) error {
				return r.loop(r.mail, 100)(ctx, tasks[0].Task)
			}, workqueue.Batch{}, workqueue.Workers{N: 2})
		},
		"reservation": func(ctx context.Context, r *loopRig) error {
			for {
				task, err := r.parents.Reserve(ctx, time.Hour)
				if err != nil {
					return err
				}
				if err := r.loop(r.mail, 100)(task.Context(), task.Task); err != nil {
					_ = task.Nack(ctx, err)
				} else {
					_ = task.Ack(ctx)
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withLoopRig(t, 1, func(t *testing.T, r *loopRig) {
				r.crowd(1)
				r.sendMail(1)
				r.run(func(ctx context.Context) error { return work(ctx, r) })
				time.Sleep(2 * time.Minute)
				r.summary(r.parents)
				r.isReported(0)

				require.NoError(t, r.Node(0).Admin().SetLimit(t.Context(), node.LimitMemoryBytes, 128<<20))
				r.finishes(r.parents, 1, time.Minute, 1000)
				require.NotContains(t, diagnosed(t, r.Node(0)), "children_repeated")
			})
		})
	}
}

func TestAParentThatFailsInAClusterWithRoomIsNotReported(t *testing.T) {
	withLoopRig(t, 1, func(t *testing.T, r *loopRig) {
		_, err := r.parents.Submit(t.Context(), nil)
		require.NoError(t, err)
		r.handle(r.parents, workqueue.Workers{N: 1}, func(ctx context.Context, task *bytesTask) error {
			return cmp.Or(r.loop(r.mail, 3)(ctx, task), errors.New("the database is down"))
		})

		time.Sleep(time.Minute)
		require.Positive(t, r.summary(r.parents))
		r.isNotReported()
	})
}

// Its submits have no headroom, and cannot be told from those of a producer.
func TestALoopWithoutItsContextIsReportedAsStuck(t *testing.T) {
	withLoopRig(t, 1, func(t *testing.T, r *loopRig) {
		r.fill(t.Context(), r.parents, 250_000)
		r.fill(t.Context(), r.parents, childBytes)
		r.sendMail(1)
		r.handle(r.parents, workqueue.Workers{N: 1}, func(_ context.Context, task *bytesTask) error {
			return r.loop(r.mail, 100)(context.Background(), task)
		})

		time.Sleep(12 * time.Minute)
		r.summary(r.parents)
		require.Regexp(t, `memory_stuck.*"parents"`, diagnosed(t, r.Node(0)))
	})
}

// A pool of one keeps the handlers from waiting, so each is refused many times.
func TestHandlersThatRepeatNothingAreNotReported(t *testing.T) {
	keyed := func(option func(key string) workqueue.TaskOption) func(*loopRig) bytesHandler {
		return func(r *loopRig) bytesHandler { return r.keyedLoop(option) }
	}
	for name, handler := range map[string]func(*loopRig) bytesHandler{
		"once key":   keyed(workqueue.OnceKey),
		"unique key": keyed(func(key string) workqueue.TaskOption { return workqueue.Unique(key, time.Hour) }),
		"cursor": func(r *loopRig) bytesHandler {
			return func(ctx context.Context, task *bytesTask) error {
				var next int
				_, err := task.Resume(&next)
				for ; err == nil && next < 40; next++ {
					if err = r.submitChild(ctx, r.mail, task, next); err == nil {
						err = task.Checkpoint(next + 1)
					}
				}
				return err
			}
		},
		"one slice": func(r *loopRig) bytesHandler {
			return func(ctx context.Context, _ *bytesTask) error {
				_, err := r.mail.SubmitSlice(ctx, slicesOf(15, childBytes))
				return err
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withLoopRig(t, 1, func(t *testing.T, r *loopRig) {
				r.crowd(2)
				r.sendMail(1)
				r.handle(r.parents, workqueue.Workers{Pool: workqueue.NewPool(1)}, handler(r))

				time.Sleep(5 * time.Second)
				r.isNotReported()
				r.finishes(r.parents, 2, 5*time.Minute, math.MaxInt) // the rig takes the answer to a once key for a repeat
				mail := r.stats(r.mail)
				require.LessOrEqual(t, mail.Succeeded+mail.Running+mail.Ready, 2*40)
				require.Positive(t, r.refusedAttempts())
				require.Zero(t, r.repeatedMetric("parents"))
				r.isNotReported()
			})
		})
	}
}

func slicesOf(n, size int) (all [][]byte) {
	for range n {
		all = append(all, make([]byte, size))
	}
	return all
}

// keyedLoop is a loop that gives each child a key.
func (r *loopRig) keyedLoop(option func(key string) workqueue.TaskOption) bytesHandler {
	return func(ctx context.Context, task *bytesTask) error {
		for i := range 40 {
			err := r.submitChild(ctx, r.mail, task, i, option(fmt.Sprint(task.ID, "/", i)))
			if err != nil && !errors.Is(err, workqueue.ErrDuplicate) {
				return err
			}
		}
		return nil
	}
}

func TestUniqueKeysThatEndWithTheirTasksAreReported(t *testing.T) {
	withLoopRig(t, 1, func(t *testing.T, r *loopRig) {
		r.crowd(1)
		r.sendMail(2)
		r.handle(r.parents, workqueue.Workers{Pool: workqueue.NewPool(1)},
			r.keyedLoop(func(key string) workqueue.TaskOption { return workqueue.Unique(key, 0) }))

		time.Sleep(2 * time.Minute)
		require.Positive(t, r.summary(r.parents))
		r.isReported(0)
	})
}

// The first step's child is not repeated when the second step is refused. A loop in one step is.
func TestASagaIsReportedOnlyForTheChildrenOfItsCurrentStep(t *testing.T) {
	withLoopRig(t, 1, func(t *testing.T, r *loopRig) {
		submits := func(queues ...*bytesQueue) func(context.Context, saga.Call, *int) error {
			return func(ctx context.Context, _ saga.Call, _ *int) (err error) {
				for i := 0; err == nil && i < len(queues); i++ {
					_, err = queues[i].Submit(ctx, make([]byte, 30*childBytes))
				}
				return err
			}
		}
		backlog := r.queue(0, "idle") // unlike a short queue, it cannot use the reserve
		steps, err := saga.Open(r.Node(0), "steps", saga.Config{},
			saga.Step[int]{Name: "a", Do: submits(r.mail)}, saga.Step[int]{Name: "b", Do: submits(backlog)})
		require.NoError(t, err)
		loop, err := saga.Open(r.Node(0), "loop", saga.Config{}, saga.Step[int]{Name: "a", Do: submits(r.mail, backlog)})
		require.NoError(t, err)
		require.NoError(t, errors.Join(steps.Start(t.Context(), "1", 0), loop.Start(t.Context(), "1", 0)))
		r.crowd(1)
		r.sendMail(1)

		r.run(func(ctx context.Context) error { return steps.Handle(ctx, workqueue.Workers{N: 2}) })
		time.Sleep(10 * time.Second)
		require.Equal(t, 1, r.stats(r.mail).Succeeded)
		r.isNotReported()

		r.run(func(ctx context.Context) error { return loop.Handle(ctx, workqueue.Workers{N: 2}) })
		time.Sleep(2 * time.Minute)
		require.Regexp(t, `warning children_repeated: [^:]*loop`, diagnosed(t, r.Node(0)))
		require.Zero(t, r.log.Count(learnedLine))
	})
}
