package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

// timeOutAll fails each attempt, at the end of its context if that has a deadline.
func timeOutAll(ctx context.Context, _ *workqueue.Task[string]) error {
	if _, timed := ctx.Deadline(); timed {
		<-ctx.Done()
		return context.Cause(ctx)
	}
	return errors.New("no timeout")
}

func requireDeath(t *testing.T, q *workqueue.Queue[string], attempts int, cause string, opts ...workqueue.TaskOption) {
	t.Helper()
	r, err := q.Wait(t.Context(), submit(t, q, 1, opts...)[0])
	require.NoError(t, err)
	require.Equal(t, attempts, r.Attempts)
	require.Contains(t, r.Err, cause)
}

func TestAWorkerTakesOverOnlyTheAttemptsAndTheTimeoutThatItDoesNotSet(t *testing.T) {
	t.Parallel()
	for own, want := range map[int]int{0: 2, 3: 3} {
		synctest.Test(t, func(t *testing.T) {
			var log logtest.Buffer
			c := nodetest.New(t, 2, loggingTo(&log))
			handle(t, c.Node(0), workqueue.Config{MaxAttempts: own}, workqueue.Workers{N: 2}, timeOutAll)
			time.Sleep(time.Second)
			q := leaveQueue(t, c.Node(1), "jobs", workqueue.Config{MaxAttempts: 2, Timeout: time.Second})
			requireDeath(t, q, want, workqueue.ErrTimeout.Error())
			requireDeath(t, q, 1, workqueue.ErrTimeout.Error(), workqueue.MaxAttempts(1))
			require.Equal(t, 1, log.Count("a worker takes over"))
			require.Equal(t, time.Second, statsOfQueue(t, q).Settings.Timeout)
		})
	}
}

func TestASubmittersTimeoutStaysWithItsTasksAndAWorkersGoesWithIt(t *testing.T) {
	t.Parallel()
	for cause, works := range map[string]bool{workqueue.ErrTimeout.Error(): false, "no timeout": true} {
		synctest.Test(t, func(t *testing.T) {
			c := nodetest.New(t, 3)
			cfg := workqueue.Config{Timeout: time.Second}
			if works {
				handle(t, c.Node(1), cfg, workqueue.Workers{N: 2}, timeOutAll)
				time.Sleep(time.Second)
			}
			earlier := submit(t, leaveQueue(t, c.Node(1), "jobs", cfg), 1, workqueue.Delay(time.Minute))
			require.NoError(t, c.Node(1).Leave(t.Context()))

			q := handle(t, c.Node(2), workqueue.Config{MaxAttempts: 1}, workqueue.Workers{N: 2}, timeOutAll)
			requireDeath(t, q, 1, "no timeout")
			r, err := q.Wait(t.Context(), earlier[0])
			require.NoError(t, err)
			require.Contains(t, r.Err, cause)
		})
	}
}

func TestDeadTicksDoNotStopASchedule(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := handle(t, nodetest.Single(t), workqueue.Config{MaxReady: 1, MaxAttempts: 1}, workqueue.Workers{N: 2}, timeOutAll)
		require.NoError(t, q.Cron(t.Context(), "s", workqueue.Every(time.Second), func(time.Time) string { return "x" }, workqueue.SkipMissed))
		time.Sleep(10 * time.Second)
		require.Greater(t, statsOfQueue(t, q).Dead, 5)
	})
}

func TestASagaOpensWithItsOwnLeaseAfterAnInspectorHasActed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 2)
		step := saga.Step[int]{Name: "a", Do: func(context.Context, saga.Call, *int) error { return nil }}
		old, err := saga.Open(c.Node(0), "s", saga.Config{}, step)
		require.NoError(t, err)
		require.NoError(t, old.Start(t.Context(), "r", 1))
		require.NoError(t, saga.Inspect(c.Node(1)).Abort(t.Context(), "s", "r", "not needed"))
		_, err = saga.Open(c.Node(1), "s", saga.Config{Lease: 30 * time.Second}, step)
		require.NoError(t, err)
	})
}

func TestDoctorTellsOfDeadTasksAndOfACutRetention(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitQueueFinishedTasks, 1))
		q := handle(t, n, workqueue.Config{MaxAttempts: 1, MaxReady: 2}, workqueue.Workers{N: 2}, timeOutAll)
		for _, id := range submit(t, q, 2, workqueue.Delay(time.Hour)) {
			require.NoError(t, q.Cancel(t.Context(), id, "not needed"))
		}
		submit(t, q, 2)
		time.Sleep(time.Minute)

		_, err := q.Submit(t.Context(), "more")
		require.NoError(t, err, "dead tasks do not count against MaxReady")
		require.InDelta(t, time.Minute, statsOfQueue(t, q).KeptFor, float64(time.Second))
		findings := diagnosed(t, n)
		require.Contains(t, findings, "dead tasks")
		require.Contains(t, findings, "has its finished tasks for only 1m")
	})
}

func TestTasksBehindAnOrderKeyAreWaiting(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := leaveQueue(t, nodetest.Single(t), "q", workqueue.Config{})
		submit(t, q, 5, workqueue.OrderKey("k"))
		s := statsOfQueue(t, q)
		require.Equal(t, []int{1, 4, 4}, []int{s.Ready, s.Waiting, s.Blocked})
	})
}

// Concurrent submits share commands. Half of their callers ask for the outcome, and the others go on.
func TestTheRetryOfASharedSubmitConcernsOnlyItsOwnTasks(t *testing.T) {
	t.Parallel()
	for _, applied := range []bool{false, true} {
		for _, queues := range []int{1, 2} {
			synctest.Test(t, func(t *testing.T) {
				c := nodetest.New(t, 3)
				leader := c.Index(c.WaitLeader(t.Context()))
				follower := (leader + 1) % 3
				var qs []*workqueue.Queue[string]
				for i := range queues {
					qs = append(qs, leaveQueue(t, c.Node(follower), fmt.Sprint(i), workqueue.Config{}))
					submit(t, qs[i], 1)
				}
				if applied {
					c.OneWay(leader, follower)
				} else {
					c.Isolate(leader)
				}

				errs := make([]error, 40)
				queueOf := func(i int) *workqueue.Queue[string] { return qs[i/2%queues] }
				ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
				defer cancel()
				var calls sync.WaitGroup
				for i := range errs {
					calls.Go(func() { _, errs[i] = queueOf(i).Submit(ctx, "first", workqueue.OrderKey(fmt.Sprint(i))) })
				}
				calls.Wait()
				c.Crash(leader)

				for i := 1; i < len(errs); i += 2 {
					_, err := queueOf(i).Submit(t.Context(), "second", workqueue.OrderKey(fmt.Sprint(i)))
					require.NoError(t, err)
				}
				retried := map[int]workqueue.TaskID{}
				for i := 0; i < len(errs); i += 2 {
					if !errors.Is(errs[i], consensus.ErrUnknown) {
						continue
					}
					var again workqueue.TaskID
					calls.Go(func() { again, _ = consensus.Retry[workqueue.TaskID](t.Context(), errs[i]) })
					id, err := consensus.Retry[workqueue.TaskID](t.Context(), errs[i])
					calls.Wait()
					if errors.Is(err, consensus.ErrNoQuorum) { // all callers had left before its command was sent
						continue
					}
					require.NoError(t, err)
					require.Equal(t, id, again)
					retried[i] = id
				}
				require.NotEmpty(t, retried)

				for i := range errs {
					var ids []workqueue.TaskID
					var last string
					for task, err := range queueOf(i).List(t.Context(), workqueue.Filter{OrderKey: fmt.Sprint(i)}) {
						require.NoError(t, err)
						require.NoError(t, task.Payload(&last))
						ids = append(ids, task.ID)
					}
					if id, ok := retried[i]; ok {
						assert.Equal(t, []workqueue.TaskID{id}, ids)
					} else if i%2 == 1 {
						assert.Equal(t, "second", last)
					}
				}
			})
		}
	}
}
