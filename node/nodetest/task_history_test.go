package nodetest_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// shipment dies with Fail if that is set.
type shipment struct {
	Order int
	Fail  string
	Note  string
	Takes time.Duration // even if it is cancelled
}

// shipping is a queue of shipments with its test.
type shipping struct {
	*workqueue.Queue[shipment]
	t *testing.T
}

func openShipping(t *testing.T, n *node.Node, name string, cfg workqueue.Config) shipping {
	q, err := workqueue.Open[shipment](n, name, cfg)
	require.NoError(t, err)
	return shipping{q, t}
}

// work handles tasks until stop is called or the test ends.
func (s shipping) work() (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var worker sync.WaitGroup
	worker.Go(func() {
		_ = s.Handle(ctx, func(_ context.Context, task *workqueue.Task[shipment]) error {
			time.Sleep(task.Payload.Takes)
			if task.Payload.Fail != "" {
				return workqueue.Dead(errors.New(task.Payload.Fail))
			}
			return nil
		}, workqueue.Workers{N: 8})
	})

	stop = func() {
		cancel()
		worker.Wait()
	}
	s.t.Cleanup(stop)
	return stop
}

func (s shipping) add(job shipment, opts ...workqueue.TaskOption) workqueue.TaskID {
	s.t.Helper()
	id, err := s.Submit(s.t.Context(), job, opts...)
	require.NoError(s.t, err)
	return id
}

// run submits a task and waits for its end.
func (s shipping) run(job shipment, opts ...workqueue.TaskOption) workqueue.TaskID {
	s.t.Helper()
	id := s.add(job, opts...)
	_, err := s.Wait(s.t.Context(), id)
	require.NoError(s.t, err)
	return id
}

func (s shipping) finds(f workqueue.Filter, want ...workqueue.TaskID) {
	s.t.Helper()
	var got []workqueue.TaskID
	for task, err := range s.List(s.t.Context(), f) {
		require.NoError(s.t, err)
		got = append(got, task.ID)
	}
	require.Equal(s.t, want, got, "with %+v", f)
}

// changed checks the answer of a bulk action.
func (s shipping) changed(want int) func(int, error) {
	return func(n int, err error) {
		s.t.Helper()
		require.NoError(s.t, err)
		require.Equal(s.t, want, n)
	}
}

// follows checks what Ends yields within five seconds: IDs for ends, and numbers for gaps. It returns the last cursor.
func (s shipping) follows(cursor string, states []string, want ...any) string {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Second)
	defer cancel()

	var got []any
	for e, err := range s.Ends(ctx, cursor, states...) {
		switch {
		case err == nil:
			got, cursor = append(got, e.Task.ID), e.Cursor
		case errors.Is(err, workqueue.ErrGap):
			got, cursor = append(got, e.Missed), e.Cursor
		default:
			require.ErrorIs(s.t, err, context.DeadlineExceeded)
		}
	}
	require.Equal(s.t, want, got)
	return cursor
}

// refusal returns the error with which Ends starts.
func (s shipping) refusal(cursor string, states ...string) error {
	for _, err := range s.Ends(s.t.Context(), cursor, states...) {
		return err
	}
	return nil
}

func (s shipping) hasRuns(name string, want ...string) []workqueue.CronRun {
	s.t.Helper()
	runs, err := s.CronRuns(s.t.Context(), name)
	require.NoError(s.t, err)

	var states []string
	for _, r := range runs {
		states = append(states, r.State)
	}
	require.Equal(s.t, want, states)
	return runs
}

func TestAnActionByTextChangesExactlyItsMatches(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, q := t.Context(), openShipping(t, nodetest.Single(t), "orders", workqueue.Config{})
		q.work()
		note := strings.Repeat("x", 40<<10) // each part of a search then ends after two tasks
		a := q.run(shipment{Order: 4711, Fail: "tenant a: timeout", Note: note})
		b := q.run(shipment{Order: 4712, Fail: "tenant b: 410 Gone", Note: note})
		c := q.run(shipment{Order: 4713, Fail: "tenant c: timeout", Note: note})
		require.NoError(t, q.Pause(ctx))

		q.finds(workqueue.Filter{ErrContains: "timeout"}, a, c)
		q.finds(workqueue.Filter{ErrContains: "Timeout"})
		q.finds(workqueue.Filter{PayloadContains: "4711", Newest: true}, a)
		q.finds(workqueue.Filter{ErrContains: "timeout", PayloadContains: "tenant c"}, c)

		_, err := q.Purge(ctx, workqueue.Filter{ErrContains: strings.Repeat("x", 257)})
		require.ErrorIs(t, err, consensus.ErrInvalid)
		q.changed(0)(q.Purge(ctx, workqueue.Filter{ErrContains: "no such error"}))
		q.changed(2)(q.Redrive(ctx, workqueue.Filter{ErrContains: "timeout"}))
		q.changed(1)(q.CancelAll(ctx, workqueue.Filter{PayloadContains: "4713"}, "withdrawn"))
		q.finds(workqueue.Filter{States: []string{"dead", "ready"}}, a, b)
	})
}

func TestAKeptKeyMatchesOnlyIfTheFilterNamesStates(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := openShipping(t, nodetest.Single(t), "orders", workqueue.Config{})
		q.work()
		done := []string{"done"}

		for _, prefix := range []string{"", strings.Repeat("ü", 100)} {
			order, unique := prefix+"customer/1", prefix+"order/1"
			keys := []workqueue.TaskOption{workqueue.OrderKey(order), workqueue.Unique(unique, 0)}
			first, second := q.run(shipment{}, keys...), q.run(shipment{}, keys...) // neither key holds up the second
			q.run(shipment{}, workqueue.OrderKey(prefix+"customer/2"), workqueue.Unique(prefix+"order/2", 0))

			for _, f := range []workqueue.Filter{{Key: order}, {Key: unique}, {OrderKey: order}} {
				q.finds(f)
				f.States = done
				q.finds(f, first, second)
			}

			for task, err := range q.List(t.Context(), workqueue.Filter{}) {
				require.NoError(t, err)
				require.Empty(t, task.OrderKey)
			}

			for task, err := range q.List(t.Context(), workqueue.Filter{IDs: []workqueue.TaskID{first}}) {
				require.NoError(t, err)
				require.NotEmpty(t, task.OrderKey)
			}

			task, err := q.Info(t.Context(), first)
			require.NoError(t, err)
			require.Empty(t, task.Unique)
			require.LessOrEqual(t, len(task.UniqueKey), 64)
			q.changed(2)(q.Purge(t.Context(), workqueue.Filter{Key: task.UniqueKey, States: done}))
		}
	})
}

func TestAKeyFindsASuccessAfterItsWindowOnlyOnRequest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := openShipping(t, nodetest.Single(t), "orders", workqueue.Config{})
		q.work()
		id := q.run(shipment{}, workqueue.Unique("order/1", time.Minute))
		recent := workqueue.Filter{Key: "order/1", States: []string{"done"}}
		q.finds(recent, id)

		time.Sleep(2 * time.Minute)
		q.finds(recent)
		q.changed(0)(q.Purge(t.Context(), recent))

		ever := recent
		ever.PastWindow = true
		q.finds(ever, id)
		q.changed(1)(q.Purge(t.Context(), ever))
	})
}

func TestPayloadsAreKeptOnlyOnRequest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.New(t, 3).Node(0)
		plain := openShipping(t, n, "plain", workqueue.Config{})
		keeping := openShipping(t, n, "keeping", workqueue.Config{KeepPayloads: true})
		plain.work()
		stop := keeping.work()

		plain.run(shipment{Order: 4711})
		plain.finds(workqueue.Filter{PayloadContains: "4711"})

		id := keeping.run(shipment{Order: 4711})
		keeping.finds(workqueue.Filter{PayloadContains: "4711"}, id)
		task, err := keeping.Info(t.Context(), id)
		require.NoError(t, err)
		var job shipment
		require.NoError(t, task.Payload(&job))
		require.Equal(t, 4711, job.Order)

		// The last task of a worker that stops ends after the worker has withdrawn its settings.
		last := keeping.add(shipment{Order: 4712, Takes: 2 * time.Second})
		time.Sleep(time.Second)
		stop()
		time.Sleep(5 * time.Second)
		keeping.finds(workqueue.Filter{PayloadContains: "4712", States: []string{"done"}}, last)
	})
}

func TestALimitedCancelByTextStartsNoneOfItsDistantMatches(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := openShipping(t, nodetest.Single(t), "orders", workqueue.Config{})
		q.work()
		first := q.add(shipment{Order: 4711}, workqueue.OrderKey("k"), workqueue.Delay(time.Hour))
		for range 20 { // each is a part of the search
			q.add(shipment{Note: strings.Repeat("x", 64<<10)}, workqueue.Delay(time.Hour))
		}
		second := q.add(shipment{Order: 4711}, workqueue.OrderKey("k"))
		third := q.add(shipment{Order: 4711}, workqueue.After(first))
		beyond := q.add(shipment{Order: 4711}, workqueue.Delay(time.Hour))

		q.changed(3)(q.CancelAll(t.Context(), workqueue.Filter{PayloadContains: "4711", Limit: 3}, "withdrawn"))
		q.finds(workqueue.Filter{States: []string{"cancelled"}, ErrContains: "withdrawn"}, first, second, third)
		q.finds(workqueue.Filter{PayloadContains: "4711"}, beyond)
		task, err := q.Info(t.Context(), second)
		require.NoError(t, err)
		require.Zero(t, task.Attempts)
	})
}

func TestEndsComeInOrderAndRemovalsAreGaps(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, q := t.Context(), openShipping(t, nodetest.Single(t), "orders", workqueue.Config{})
		q.follows("", nil)
		stop := q.work()
		late := q.add(shipment{}, workqueue.Delay(time.Hour), workqueue.OrderKey("k"))
		dead := q.run(shipment{Fail: "410 Gone"})
		expired := q.run(shipment{}, workqueue.OrderKey("k"), workqueue.ExpireAfter(time.Second))
		done := q.run(shipment{})
		require.NoError(t, q.Cancel(ctx, late, "withdrawn"))

		cursor := q.follows("", nil, dead, expired, done, late)
		deaths := q.follows("", []string{"dead"}, dead, expired)
		q.follows("", []string{"expired"}, expired)
		q.follows(workqueue.FromNow, nil)

		// A task that is cancelled while it runs ends when its handler returns.
		running := q.add(shipment{Takes: 6 * time.Second})
		time.Sleep(100 * time.Millisecond)
		require.NoError(t, q.Cancel(ctx, running, ""))
		q.follows(cursor, nil)
		cursor = q.follows(cursor+"\r\n", nil, running)

		// The first death after the redrive is purged unread.
		q.changed(1)(q.Redrive(ctx, workqueue.Filter{IDs: []workqueue.TaskID{dead}}))
		time.Sleep(time.Second)
		last := q.run(shipment{})
		q.changed(2)(q.Purge(ctx, workqueue.Filter{States: []string{"dead"}}))
		cursor = q.follows(cursor, nil, 1, last)
		q.follows(deaths, []string{"DEAD"}, 1)

		stop()
		require.NoError(t, q.Delete(ctx, workqueue.DeleteOptions{Force: true}))
		q.work()
		q.follows(cursor, nil, -1, q.run(shipment{}))
	})
}

func TestEndsRefusesWhatItCannotFollow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		q := openShipping(t, n, "orders", workqueue.Config{})
		q.work()
		cursor := q.follows("", nil, q.run(shipment{}))

		for name, err := range map[string]error{
			"other states": q.refusal(cursor, "dead"),
			"other queue":  openShipping(t, n, "other", workqueue.Config{}).refusal(cursor),
			"truncated":    q.refusal(cursor[:len(cursor)-1]),
			"unfinished":   q.refusal("", "running"),
			"volatile":     openShipping(t, n, "volatile", workqueue.Config{Mode: workqueue.Volatile}).refusal(""),
		} {
			require.ErrorIs(t, err, consensus.ErrInvalid, name)
		}

		ended := make(chan error)
		go func() { ended <- q.refusal(cursor) }()
		time.Sleep(time.Second)
		require.NoError(t, n.Close())
		require.ErrorIs(t, <-ended, consensus.ErrClosed)
	})
}

func TestARestoreIsAGapOfUnknownSizeAndARowOfEachSchedule(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, n := t.Context(), nodetest.Single(t)
		q := openShipping(t, n, "orders", workqueue.Config{})
		q.work()
		require.NoError(t, q.Cron(ctx, "export", workqueue.Every(24*time.Hour), func(time.Time) shipment { return shipment{} }, workqueue.RunOnce))
		read := q.run(shipment{})
		early := q.follows("", nil, read)
		manual, err := q.RunCron(ctx, "export")
		require.NoError(t, err)
		time.Sleep(time.Second)

		var backup bytes.Buffer
		require.NoError(t, n.Admin().Snapshot(ctx, &backup))
		late := q.follows(early, nil, manual, q.run(shipment{}))
		require.NoError(t, n.Admin().Restore(ctx, &backup))

		fresh := q.run(shipment{})
		q.follows(early, nil, -1, manual, fresh)
		q.follows(late, nil, -1, fresh)
		q.changed(3)(q.Purge(ctx, workqueue.Filter{States: []string{"done"}}))
		q.hasRuns("export", "done", "restored")
	})
}

func TestAScheduleKeepsItsLastOutcomesAndSkips(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := openShipping(t, nodetest.Single(t), "reports", workqueue.Config{Retention: time.Second})
		q.work()
		jobs := map[int64]shipment{1: {Fail: "no"}, 2: {Takes: 25 * time.Second}}
		start := time.Now().Truncate(2 * time.Second)
		job := func(tick time.Time) shipment { return jobs[int64(tick.Sub(start)/(2*time.Second))] }
		require.NoError(t, q.Cron(t.Context(), "export", workqueue.Every(2*time.Second), job, workqueue.RunOnce, workqueue.Unique("export", 0)))

		time.Sleep(time.Until(start.Add(7 * time.Second)))
		runs := q.hasRuns("export", "dead", "running", "skipped")
		crons, err := q.Crons(t.Context())
		require.NoError(t, err)
		require.True(t, crons[0].LastTick.Equal(runs[1].Tick), "a skipped tick is not the last one that was submitted")

		time.Sleep(24 * time.Second)
		runs = q.hasRuns("export", "dead", "done", "skipped", "done")
		require.Equal(t, workqueue.CronRun{Tick: runs[2].Tick, Task: runs[1].Task, State: "skipped", Skipped: 12}, runs[2])

		time.Sleep(16 * time.Second)
		q.hasRuns("export", "skipped", "done", "done", "done", "done", "done", "done", "done", "done", "done")
		_, err = q.CronRuns(t.Context(), "typo")
		require.ErrorIs(t, err, workqueue.ErrNoSchedule)
	})
}
