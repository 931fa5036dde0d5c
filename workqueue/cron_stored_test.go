package workqueue_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/cron"
)

const storedPeriod = 10 * time.Second

var storedEvery = workqueue.Every(storedPeriod)

func openDigests(t *testing.T, n *node.Node) *workqueue.Queue[string] {
	t.Helper()
	q, err := workqueue.Open[string](n, "digests", workqueue.Config{})
	require.NoError(t, err)
	return q
}

// submittedTicks returns the submit times of the tasks that have a payload, in seconds since the bubble's midnight.
func submittedTicks(t *testing.T, q *workqueue.Queue[string], payload string) (seconds []int) {
	t.Helper()
	for task, err := range q.List(t.Context(), workqueue.Filter{}) {
		require.NoError(t, err)
		var got string
		require.NoError(t, task.Payload(&got))
		if got == payload {
			seconds = append(seconds, int(task.Submitted.Sub(task.Submitted.Truncate(24*time.Hour))/time.Second))
		}
	}
	return seconds
}

// sleepUntilSecond sleeps until so many seconds after the bubble's midnight.
func sleepUntilSecond(second int) {
	time.Sleep(time.Until(time.Now().Truncate(24 * time.Hour).Add(time.Duration(second) * time.Second)))
}

func TestAStoredScheduleCatchesUpAfterAnOutageWithoutItsProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		q := openDigests(t, c.Node(0))
		require.NoError(t, q.PutCron(t.Context(), "all", storedEvery, "all", workqueue.RunAll))
		require.NoError(t, q.PutCron(t.Context(), "once", storedEvery, "once", workqueue.RunOnce))
		require.NoError(t, q.PutCron(t.Context(), "fresh", storedEvery, "fresh", workqueue.RunAll, workqueue.ExpireAfter(15*time.Second)))
		sleepUntilSecond(15)
		c.Crash(0, 1, 2)
		sleepUntilSecond(51)
		c.Restart(0, 1, 2)
		sleepUntilSecond(63)

		q = openDigests(t, c.Node(1))
		assert.Equal(t, []int{10, 20, 30, 40, 50, 60}, submittedTicks(t, q, "all"))
		assert.Equal(t, []int{10, 50, 60}, submittedTicks(t, q, "once"))
		assert.Equal(t, []int{10, 40, 50, 60}, submittedTicks(t, q, "fresh"))
		stats, err := q.Stats(t.Context())
		require.NoError(t, err)
		assert.Empty(t, stats.Schedules)
		assert.Equal(t, 2, stats.Expired)
	})
}

func TestLeaderChangesAroundATickNeitherRepeatNorLoseIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Links(memnet.Rule{Delay: 2 * time.Millisecond}))
		require.NoError(t, openDigests(t, c.Node(0)).PutCron(t.Context(), "a", storedEvery, "a", workqueue.RunAll))
		var want []int
		for i := range 8 { // from before the proposal until after its commit
			want = append(want, 10*(i+1))
			leader := c.Index(c.WaitLeader(t.Context()))
			time.Sleep(time.Until(storedEvery.Next(time.Now())) + time.Duration(i-1)*time.Millisecond)
			c.Isolate(leader)
			time.Sleep(4 * time.Second)
			c.Heal()
			time.Sleep(4 * time.Second)
		}
		assert.Equal(t, want, submittedTicks(t, openDigests(t, c.Node(0)), "a"))
	})
}

func TestTheLatestOfCronAndPutCronOwnsAName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := openDigests(t, nodetest.Single(t))
		registered := func(time.Time) string { return "registered" }
		require.NoError(t, q.Cron(t.Context(), "a", storedEvery, registered, workqueue.RunAll))
		sleepUntilSecond(15)
		require.NoError(t, q.PutCron(t.Context(), "a", storedEvery, "stored", workqueue.RunAll))
		sleepUntilSecond(39)
		require.NoError(t, q.PutCron(t.Context(), "a", storedEvery, "changed", workqueue.RunAll))
		sleepUntilSecond(45)
		require.NoError(t, q.PutCron(t.Context(), "a", workqueue.Every(4*time.Second), "faster", workqueue.RunAll))
		sleepUntilSecond(55)
		require.NoError(t, q.Cron(t.Context(), "a", storedEvery, registered, workqueue.RunAll))
		sleepUntilSecond(65)

		assert.Equal(t, []int{10, 60}, submittedTicks(t, q, "registered"))
		assert.Equal(t, []int{20, 30}, submittedTicks(t, q, "stored"))
		assert.Equal(t, []int{40}, submittedTicks(t, q, "changed"))
		assert.Equal(t, []int{48, 52}, submittedTicks(t, q, "faster"))
	})
}

func TestAStoredScheduleIsPausedRunAndRemovedLikeAnyOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, q := t.Context(), openDigests(t, nodetest.Single(t))
		require.NoError(t, q.PutCron(ctx, "a", storedEvery, "a", workqueue.RunAll))
		require.NoError(t, q.PauseCron(ctx, "a"))
		require.NoError(t, q.PutCron(ctx, "a", storedEvery, "a", workqueue.RunAll))
		sleepUntilSecond(23)
		id, err := q.RunCron(ctx, "a")
		require.NoError(t, err)
		require.NoError(t, q.ResumeCron(ctx, "a"))
		sleepUntilSecond(35)

		runs, err := q.CronRuns(ctx, "a")
		require.NoError(t, err)
		require.Len(t, runs, 2)
		assert.Equal(t, id, runs[0].Task)
		all, err := q.Crons(ctx)
		require.NoError(t, err)
		assert.Equal(t, []int{30, 40}, []int{all[0].LastTick.Second(), all[0].Next.Second()})

		require.NoError(t, q.RemoveCron(ctx, "a"))
		require.NoError(t, q.PutCron(ctx, "b", storedEvery, "b", workqueue.RunAll, workqueue.Unique("b", 0)))
		sleepUntilSecond(55)
		assert.Equal(t, []int{23, 30}, submittedTicks(t, q, "a"))
		assert.Equal(t, []int{40}, submittedTicks(t, q, "b"))
		_, err = q.RunCron(ctx, "b")
		require.ErrorIs(t, err, workqueue.ErrDuplicate)

		require.NoError(t, q.Delete(ctx, workqueue.DeleteOptions{Force: true}))
		sleepUntilSecond(75)
		assert.Empty(t, submittedTicks(t, q, "b"))
	})
}

// sharedLog is a log that a test reads while a node writes.
type sharedLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *sharedLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *sharedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func TestAFullQueueMakesOnlyItsOwnStoredScheduleOverdue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log sharedLog
		logTo := func(_ int, c *node.Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) }
		ctx, n := t.Context(), nodetest.New(t, 1, nodetest.Configure(logTo)).Node(0)
		full, err := workqueue.Open[string](n, "full", workqueue.Config{MaxReady: 1, KeepPayloads: true})
		require.NoError(t, err)
		other := openDigests(t, n)
		require.NoError(t, full.PutCron(ctx, "a", workqueue.Every(time.Minute), "a", workqueue.RunAll))
		require.NoError(t, other.PutCron(ctx, "b", workqueue.Every(time.Minute), "b", workqueue.RunAll))
		sleepUntilSecond(250)

		assert.Equal(t, []int{60, 120, 180, 240}, submittedTicks(t, other, "b"))
		all, err := full.Crons(ctx)
		require.NoError(t, err)
		assert.True(t, all[0].Overdue)
		assert.Contains(t, log.String(), `could not be submitted yet`)
		assert.Contains(t, log.String(), `queue=full schedule=a err="at most 1 tasks of the queue that are not started"`)

		go func() {
			_ = full.Handle(ctx, func(context.Context, *workqueue.Task[string]) error { return nil }, workqueue.Workers{N: 1})
		}()
		sleepUntilSecond(475)
		assert.Equal(t, []int{60, 120, 180, 240, 300, 360, 420}, submittedTicks(t, full, "a"))
		all, err = full.Crons(ctx)
		require.NoError(t, err)
		assert.False(t, all[0].Overdue)
	})
}

func TestARestoreMergesStoredSchedules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, n := t.Context(), nodetest.Single(t)
		q := openDigests(t, n)
		require.NoError(t, q.PutCron(ctx, "removed", storedEvery, "removed", workqueue.RunAll))
		require.NoError(t, q.PutCron(ctx, "changed", storedEvery, "old", workqueue.RunAll))
		sleepUntilSecond(15)
		var backup bytes.Buffer
		require.NoError(t, n.Admin().Snapshot(ctx, &backup))
		require.NoError(t, q.RemoveCron(ctx, "removed"))
		require.NoError(t, q.PutCron(ctx, "changed", storedEvery, "new", workqueue.RunAll))
		require.NoError(t, q.PutCron(ctx, "added", storedEvery, "added", workqueue.RunAll))
		sleepUntilSecond(25)
		require.NoError(t, n.Admin().Restore(ctx, &backup))
		sleepUntilSecond(45)

		assert.Equal(t, []int{10, 20, 30, 40}, submittedTicks(t, q, "removed"))
		assert.Equal(t, []int{10}, submittedTicks(t, q, "old"))
		assert.Equal(t, []int{20, 30, 40}, submittedTicks(t, q, "new"))
		assert.Equal(t, []int{30, 40}, submittedTicks(t, q, "added"))
	})
}

func TestManyStoredSchedulesNeedNoGoroutinesAndAreAllListedAndTicked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const stored = 1100 // more than a page, and than two commands
		ctx, q := t.Context(), openDigests(t, nodetest.Single(t))
		require.NoError(t, q.Cron(ctx, "5-registered", storedEvery, time.Time.String, workqueue.RunOnce))
		before := runtime.NumGoroutine()
		for i := range stored {
			require.NoError(t, q.PutCron(ctx, fmt.Sprint(i), storedEvery, "a", workqueue.RunOnce))
		}
		sleepUntilSecond(11)
		assert.Less(t, runtime.NumGoroutine()-before, stored/2)

		all, err := q.Crons(ctx)
		require.NoError(t, err)
		assert.Len(t, all, stored+1)
		assert.True(t, slices.IsSortedFunc(all, func(a, b workqueue.CronStatus) int { return strings.Compare(a.Name, b.Name) }))
		assert.Len(t, submittedTicks(t, q, "a"), stored)
	})
}

// offsetEvery has the description of another schedule.
type offsetEvery struct{}

func (offsetEvery) String() string { return "every 10s" }

func (offsetEvery) Next(after time.Time) time.Time { return storedEvery.Next(after).Add(time.Second) }

func TestPutCronRefusesWhatTheLeaderCouldNotRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, n := t.Context(), nodetest.Single(t)
		q := openDigests(t, n)
		parse := func(line string, zone *time.Location) workqueue.Schedule {
			s, err := cron.ParseWithSeconds(line, zone)
			require.NoError(t, err)
			return s
		}
		for _, s := range []workqueue.Schedule{
			offsetEvery{}, parse("@daily", time.FixedZone("Local", 0)), parse("@daily", time.FixedZone("UTC", 3600)), parse("@daily", time.FixedZone("Ours", 0)),
		} {
			err := q.PutCron(ctx, "a", s, "a", workqueue.RunOnce)
			require.ErrorIs(t, err, consensus.ErrInvalid)
			require.ErrorContains(t, err, "cannot be stored")
		}
		require.ErrorIs(t, q.PutCron(ctx, "a", nil, "a", workqueue.RunOnce), consensus.ErrInvalid)
		require.ErrorIs(t, q.PutCron(ctx, "a", storedEvery, "a", workqueue.RunOnce, workqueue.Delay(time.Second)), consensus.ErrInvalid)
		require.ErrorContains(t, q.PutCron(ctx, "a", storedEvery, strings.Repeat("a", 64<<10), workqueue.RunOnce), "65536")

		require.NoError(t, n.Admin().SetLimit(ctx, node.LimitSchedules, 1))
		for _, line := range []string{"CRON_TZ=Asia/Tokyo 0 0 8 L * *", "*/5 * * * * *", "@every 90m"} {
			require.NoError(t, q.PutCron(ctx, "a", parse(line, nil), "a", workqueue.RunOnce))
		}
		require.ErrorIs(t, q.PutCron(ctx, "b", storedEvery, "b", workqueue.RunOnce), workqueue.ErrFull)
	})
}
