package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// schedule runs schedules named c0, c1, ... on a node. A task is the name and the tick.
func schedule(t *testing.T, n *node.Node, entries int, every time.Duration, c workqueue.CatchUp) *workqueue.Queue[string] {
	t.Helper()
	q, err := workqueue.Open[string](n, "jobs", workqueue.Config{})
	require.NoError(t, err)
	for i := range entries {
		require.NoError(t, q.Cron(t.Context(), fmt.Sprint("c", i), workqueue.Every(every), func(tick time.Time) string {
			return fmt.Sprint("c", i, " ", tick.Unix())
		}, c))
	}
	return q
}

// submitted counts what is in the queue.
func submitted(t *testing.T, q *workqueue.Queue[string]) map[string]int {
	all := map[string]int{}
	for x, err := range q.List(t.Context(), workqueue.Filter{}) {
		require.NoError(t, err)
		var what string
		require.NoError(t, x.Payload(&what))
		all[what]++
	}
	return all
}

func TestQU17_ElectedAgainAndAgainASchedulerDoublesNothing(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		began := time.Now()
		for i := range 3 {
			schedule(t, c.Node(i), 10, 2*time.Second, workqueue.RunAll)
		}
		for range 30 {
			lead := c.Index(c.WaitLeader(t.Context()))
			c.Isolate(lead)
			time.Sleep(3 * time.Second)
			c.Heal()
			time.Sleep(7 * time.Second)
		}
		time.Sleep(time.Until(time.Now().Truncate(2 * time.Second).Add(3 * time.Second)))
		all := submitted(t, schedule(t, c.Node(0), 0, 0, 0))
		for i := range 10 {
			n := 0
			for tick := began.Truncate(2 * time.Second).Add(2 * time.Second); !tick.After(time.Now()); tick = tick.Add(2 * time.Second) {
				require.Equal(t, 1, all[fmt.Sprint("c", i, " ", tick.Unix())], "entry %d at %v", i, tick)
				n++
			}
			require.Greater(t, n, 140)
		}
	})
}

func TestQU18_NoTickFallsIntoAnElection(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		const every = 10 * time.Second
		for i := range 3 {
			schedule(t, c.Node(i), 1, every, workqueue.RunOnce)
		}
		first := time.Now().Truncate(every).Add(every)
		for i := range 50 {
			tick := first.Add(time.Duration(i) * every)
			time.Sleep(time.Until(tick.Add(-100 * time.Millisecond)))
			lead := c.Index(c.WaitLeader(t.Context()))
			c.Crash(lead)
			time.Sleep(5 * time.Second)
			all := submitted(t, schedule(t, c.Node((lead+1)%3), 0, 0, 0))
			require.Equal(t, 1, all[fmt.Sprint("c0 ", tick.Unix())], "tick %d", i)
			require.Len(t, all, i+1)
			c.Restart(lead)
			schedule(t, c.Node(lead), 1, every, workqueue.RunOnce)
		}
	})
}

// noted is a handler that takes some time and notes what it has finished.
func noted(h *diary, node string, work time.Duration) workqueue.Handler[string] {
	return func(ctx context.Context, task *workqueue.Task[string]) error {
		select {
		case <-time.After(work):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		h.add(task.Payload, run{node: node, attempt: task.Attempt})
		return nil
	}
}

// submit puts tasks named t0, t1, ... in a queue.
func submit(t *testing.T, q *workqueue.Queue[string], n int, opts ...workqueue.TaskOption) []workqueue.TaskID {
	t.Helper()
	ids, err := q.SubmitAll(t.Context(), func(yield func(string, []workqueue.TaskOption) bool) {
		for i := range n {
			if !yield(fmt.Sprint("t", i), opts) {
				return
			}
		}
	})
	require.NoError(t, err)
	return ids
}

func TestQU01_NoTaskRunsForEverWithoutAWorker(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Configure(short))
		cfg := workqueue.Config{Lease: 4 * time.Second}
		var saw diary
		work := func(i int) *workqueue.Queue[string] {
			return handle(t, c.Node(i), cfg, workqueue.Workers{N: 8}, noted(&saw, fmt.Sprint("n", i), 40*time.Millisecond))
		}
		for i := range 3 {
			work(i)
		}
		const n = 10_000
		submit(t, work(0), n)
		rng := rand.New(rand.NewPCG(1, 1))
		for range 8 { // a voter is lost, with its claims; its machine comes back and reads its log
			time.Sleep(time.Duration(rng.IntN(1500)) * time.Millisecond)
			i := rng.IntN(3)
			c.Crash(i)
			time.Sleep(time.Duration(rng.IntN(6000)) * time.Millisecond)
			c.Restart(i)
			work(i)
		}
		time.Sleep(time.Minute)
		s, err := work(1).Stats(t.Context())
		require.NoError(t, err)
		require.Equal(t, []int{0, n}, []int{s.Ready + s.Running + s.Retry + s.Scheduled, s.Done}, "%+v", s)
		rescued := 0
		for i := range n {
			runs := saw.of(fmt.Sprint("t", i))
			require.NotEmpty(t, runs)
			if runs[0].attempt > 1 {
				rescued++
			}
		}
		require.Greater(t, rescued, 20, "vacuous: hardly any worker was lost with tasks")
	})
}

func TestQU02_ALostWorkerCostsNoAttempt(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Configure(short))
		cfg := workqueue.Config{MaxAttempts: 2, Lease: 4 * time.Second}
		started := make(chan int, 1)
		hold := func(i int) workqueue.Handler[string] {
			return func(ctx context.Context, task *workqueue.Task[string]) error {
				switch task.Attempt {
				case 1, 2:
					started <- i
					<-ctx.Done()
				case 3:
					return errors.New("once")
				}
				return nil
			}
		}
		q := handle(t, c.Node(0), cfg, workqueue.Workers{N: 1}, hold(0))
		handle(t, c.Node(1), cfg, workqueue.Workers{N: 1}, hold(1))
		id, err := q.Submit(t.Context(), "x")
		require.NoError(t, err)
		for range 2 {
			i := <-started
			c.Crash(i)
			c.Restart(i)
			q = handle(t, c.Node(i), cfg, workqueue.Workers{N: 1}, hold(i))
		}
		r, err := q.Wait(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, []any{"done", 4}, []any{r.State, r.Attempts}, "one attempt may fail, and only one has")
	})
}

func TestQU05_CancelHasADefinedResultInEveryState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		var mu sync.Mutex
		causes := map[string]error{}
		q, err := workqueue.Open[string](c.Node(0), "jobs", workqueue.Config{MaxAttempts: 1})
		require.NoError(t, err)
		put := func(what string, opts ...workqueue.TaskOption) workqueue.TaskID {
			id, err := q.Submit(t.Context(), what, opts...)
			require.NoError(t, err)
			return id
		}
		cancelled := func(id workqueue.TaskID) {
			t.Helper()
			require.NoError(t, q.Cancel(t.Context(), id, "enough"))
			r, err := q.Wait(t.Context(), id)
			require.NoError(t, err)
			require.Equal(t, []string{"cancelled", "enough"}, []string{r.State, r.Err})
			require.ErrorIs(t, q.Cancel(t.Context(), id, "again"), workqueue.ErrNotFound)
		}
		cancelled(put("pending"))
		cancelled(put("scheduled", workqueue.Delay(time.Hour)))
		cancelled(put("waiting", workqueue.After(put("later", workqueue.Delay(time.Hour)))))
		handle(t, c.Node(1), workqueue.Config{}, workqueue.Workers{N: 2}, func(ctx context.Context, task *workqueue.Task[string]) error {
			switch task.Payload {
			case "running":
				<-ctx.Done()
				mu.Lock()
				defer mu.Unlock()
				causes[fmt.Sprint(task.Attempt)] = context.Cause(ctx)
			case "dead":
				return workqueue.Dead(errors.New("no"))
			}
			return nil
		})
		running, done, dead := put("running"), put("done"), put("dead")
		for _, id := range []workqueue.TaskID{done, dead} {
			_, err := q.Wait(t.Context(), id)
			require.NoError(t, err)
		}
		cancelled(running)
		time.Sleep(time.Second)
		mu.Lock()
		require.Len(t, causes, 1, "told within a second, and never run again")
		require.ErrorIs(t, causes["1"], workqueue.ErrCancelled)
		mu.Unlock()
		require.ErrorContains(t, q.Cancel(t.Context(), done, "late"), "it is done")
		require.ErrorContains(t, q.Cancel(t.Context(), dead, "late"), "it is dead")
	})
}

// Who acknowledges hears whether the ledger has it, so that "after the ack" has a meaning.
func TestQU07_AnAcknowledgedTaskIsNeverRescued(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Configure(short))
		ctx, cancel := context.WithCancel(t.Context())
		var loops sync.WaitGroup
		defer loops.Wait()
		defer cancel()
		var mu sync.Mutex
		acked := map[string]bool{}
		var q *workqueue.Queue[string]
		for i := range 3 {
			mine, err := workqueue.Open[string](c.Node(i), "jobs", workqueue.Config{Lease: 4 * time.Second, MaxAttempts: 1000})
			require.NoError(t, err)
			q = mine
			for range 4 {
				loops.Go(func() {
					for ctx.Err() == nil {
						r, err := mine.Reserve(ctx, time.Minute)
						if err != nil {
							continue
						}
						mu.Lock()
						if acked[r.Payload] {
							t.Errorf("%s is given out after its ack", r.Payload)
						}
						mu.Unlock()
						time.Sleep(10 * time.Millisecond)
						if r.Ack(ctx) == nil {
							mu.Lock()
							acked[r.Payload] = true
							mu.Unlock()
						}
					}
				})
			}
		}
		const n = 3000
		ids := submit(t, q, n)
		for i := range 6 { // longer than a lease, so that claims expire while acks are on their way
			time.Sleep(300 * time.Millisecond)
			c.Isolate(i % 3)
			time.Sleep(5 * time.Second)
			c.Heal()
		}
		for _, id := range ids {
			r, err := q.Wait(t.Context(), id)
			require.NoError(t, err)
			require.Equal(t, "done", r.State)
		}
	})
}

func TestQU08_APoisonTaskEndsAmongTheDeadAndNotItsWorkers(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Configure(short))
		cfg := workqueue.Config{Lease: 4 * time.Second}
		poisoned := make(chan int, 1)
		var saw diary
		work := func(i int) *workqueue.Queue[string] {
			return handle(t, c.Node(i), cfg, workqueue.Workers{N: 4}, func(ctx context.Context, task *workqueue.Task[string]) error {
				if task.Payload == "t50" { // it kills its process: the test does that here
					poisoned <- i
					<-ctx.Done()
					return nil
				}
				return noted(&saw, fmt.Sprint("n", i), 200*time.Millisecond)(ctx, task)
			})
		}
		var q *workqueue.Queue[string]
		for i := range 3 {
			q = work(i)
		}
		ids := submit(t, q, 101)
		deaths := 0
		for dead := false; !dead; {
			select {
			case i := <-poisoned:
				deaths++
				require.LessOrEqual(t, deaths, 5)
				c.Crash(i)
				time.Sleep(time.Second)
				c.Restart(i)
				q = work(i)
			case <-time.After(10 * time.Second):
				dead = true
			}
		}
		require.Greater(t, deaths, 1)
		for i, id := range ids {
			r, err := q.Wait(t.Context(), id)
			require.NoError(t, err)
			if i == 50 {
				require.Equal(t, "dead", r.State)
				require.Contains(t, r.Err, "its worker was lost")
				continue
			}
			require.Equal(t, "done", r.State, "task %d: %s", i, r.Err)
		}
	})
}

func TestQU09_AScheduledTaskIsNotHandedOutBeforeItsTime(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Configure(short))
		cfg := workqueue.Config{Lease: 4 * time.Second}
		var saw diary
		work := func(i int) *workqueue.Queue[string] {
			return handle(t, c.Node(i), cfg, workqueue.Workers{N: 4}, noted(&saw, "", 0))
		}
		for i := range 3 {
			work(i)
		}
		due := time.Now().Add(10 * cfg.Lease)
		ids := submit(t, work(0), 50, workqueue.At(due))
		for i := range 3 {
			time.Sleep(5 * time.Second)
			c.Crash(i)
			c.Restart(i)
			work(i)
		}
		q := work(2)
		for i, id := range ids {
			r, err := q.Wait(t.Context(), id)
			require.NoError(t, err)
			require.Equal(t, 1, r.Attempts)
			runs := saw.of(fmt.Sprint("t", i))
			require.Len(t, runs, 1)
			require.False(t, runs[0].began.Before(due))
			// The cluster's clock stands still while nobody leads.
			require.Less(t, runs[0].began.Sub(due), 3*time.Second)
		}
	})
}

func TestQU13_ARollingRestartRunsNothingTwice(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		var saw diary
		work := func(i int) *workqueue.Queue[string] {
			return handle(t, c.Node(i), workqueue.Config{}, workqueue.Workers{N: 8}, noted(&saw, fmt.Sprint("n", i), 5*time.Millisecond))
		}
		for i := range 3 {
			work(i)
		}
		const n = 10_000
		submit(t, work(0), n)
		for i := range 3 {
			time.Sleep(200 * time.Millisecond)
			require.NoError(t, c.Node(i).Leave(t.Context()))
			time.Sleep(time.Second)
			c.Restart(i)
			work(i)
		}
		time.Sleep(10 * time.Second)
		s, err := work(0).Stats(t.Context())
		require.NoError(t, err)
		require.Equal(t, n, s.Done, "%+v", s)
		for i := range n {
			require.Len(t, saw.of(fmt.Sprint("t", i)), 1)
		}
	})
}

func TestQU15_WhoLeavesHandsBackWhatItCannotFinish(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		cfg := workqueue.Config{MaxAttempts: 1, Lease: time.Hour}
		var saw diary
		busy := workqueue.Workers{N: 20, Drain: time.Second}
		q := handle(t, c.Node(0), cfg, busy, noted(&saw, "n0", 5*time.Second))
		time.Sleep(time.Second)
		ids := submit(t, q, 40)
		time.Sleep(time.Second)
		other := handle(t, c.Node(1), cfg, workqueue.Workers{N: 40}, noted(&saw, "n1", 5*time.Second))
		began := time.Now()
		require.NoError(t, c.Node(0).Leave(t.Context()))
		for i, id := range ids {
			r, err := other.Wait(t.Context(), id)
			require.NoError(t, err)
			require.Equal(t, []any{"done", 1, "n1"}, []any{r.State, r.Attempts, r.Node}, "task %d: leaving costs no attempt", i)
			require.Len(t, saw.of(fmt.Sprint("t", i)), 1)
		}
		require.Less(t, time.Since(began), 8*time.Second, "and nobody waits for the lease")
	})
}
