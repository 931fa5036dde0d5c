package ui

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// steadySample is the sample of a queue that has finished 10 tasks and failed 2 attempts in each of its seconds.
func steadySample(at time.Time, seconds int) queueSample {
	return queueSample{time: at, ready: 1, succeeded: 10 * seconds, attempts: 2 * seconds, hasAttempts: true}
}

// inFakeTime runs a parallel test in a bubble, whose clock starts at midnight.
func inFakeTime(t *testing.T, test func(*testing.T)) {
	t.Parallel()
	synctest.Test(t, test)
}

func TestADayOfSamplesKeepsItsIncidentAndItsGap(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		const day, hour = 24 * 3600, 3600
		var hs histories
		now := time.Now()
		ago := func(seconds int) time.Time { return now.Add(-time.Duration(seconds) * time.Second) }

		// The samples begin 25 hours ago. None were taken between 6 and 4 hours ago, although the queue worked.
		for left := day + hour; left >= 0; left-- {
			s := steadySample(ago(left), day+hour-left)
			if left <= 12*hour {
				s.attempts += 600
			}
			if left == 12*hour {
				s.ready = 5000
			}
			if left > 6*hour || left <= 4*hour {
				hs.add("q", s)
			}
		}

		whole := hs.read("q", lastDay, false)
		require.Equal(t, ago(day+hour), whole.Since)
		require.Equal(t, []int64{ago(day).UnixMilli(), now.UnixMilli()}, []int64{whole.From, whole.To})
		require.Len(t, whole.Points, daySteps+1-24)
		for _, p := range whole.Points {
			require.False(t, p.Time >= ago(6*hour).UnixMilli() && p.Time < ago(4*hour).UnixMilli(), "a point in the gap")
			require.InDelta(t, 10, *p.Succeeded, 0.001, "the work during the gap makes no spike")
			ready, attempts := 1, 2
			if p.Time == ago(12*hour).UnixMilli() {
				ready, attempts = 5000, 4
			}
			require.Equal(t, ready, p.Ready)
			require.InDelta(t, attempts, *p.FailedAttempts, 0.001)
		}
		require.Equal(t, []int{10 * 22 * hour, 2*22*hour + 600}, []int{*whole.Succeeded, *whole.FailedAttempts})

		recent := hs.read("q", lastHour, false)
		require.Len(t, recent.Points, hourSteps+1)
		require.Equal(t, ago(hour).UnixMilli(), recent.Points[0].Time)
		require.InDelta(t, 10*hour, *recent.Succeeded, 10)

		time.Sleep(2 * time.Hour)
		require.Empty(t, hs.read("q", lastHour, false).Points, "old buckets are not shown as new ones")
		require.Len(t, hs.read("q", lastDay, false).Points, daySteps+1-48)
	})
}

func TestCountersThatFallMakeNoFalseRate(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		c := &newRecorder(nil, nil, false).charts
		for _, count := range []int{0, 1, 2, 0, 1, 2, 3, 4} {
			c.addQueue("q", steadySample(time.Now(), count))
			time.Sleep(sampleEvery)
		}

		points := c.queuePoints("q", maxPoints)
		require.Nil(t, points[3].Succeeded)
		require.Nil(t, points[3].FailedAttempts)
		for _, p := range append(points[4:], c.histories.read("q", lastHour, false).Points[0]) {
			require.Equal(t, []float32{10, 2}, []float32{*p.Succeeded, *p.FailedAttempts})
		}
	})
}

func TestBusyQueuesDoNotDisplaceEachOther(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		var hs histories
		sweep := func(busy func(queue int) bool) {
			for i := range 2 * maxHistories {
				s := queueSample{time: time.Now()}
				if busy(i) {
					s.running = 1
				}
				hs.add(fmt.Sprint(i), s)
			}
			require.Len(t, hs.queues, maxHistories)
			time.Sleep(sweepEvery)
		}

		began := time.Now()
		sweep(func(i int) bool { return i != 7 })
		sweep(func(i int) bool { return i != 7 })
		require.NotContains(t, hs.queues, "7", "a queue without work gives up its place")
		for _, h := range hs.queues {
			require.Equal(t, began, h.since)
		}

		hs.read("unknown", lastDay, false)
		hs.read("400", lastDay, true)
		require.NotContains(t, hs.queues, "unknown")
		require.Contains(t, hs.queues, "400", "a queue that somebody looks at gets a place")

		time.Sleep(quietAfter)
		sweep(func(i int) bool { return i == 500 })
		require.Contains(t, hs.queues, "500")
	})
}

// This test measures the heap of the process, so it is not parallel.
func TestHistoriesTakeAtMostSixMiB(t *testing.T) {
	testsize.Medium(t)
	heap := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	var hs histories
	before, began := heap(), time.Now()
	for i := range 2 * maxHistories {
		key := fmt.Sprintf("%0256d", i)
		for step := range daySteps + 10 {
			hs.add(key, steadySample(began.Add(time.Duration(step)*dayStep), step))
		}
	}
	require.Less(t, heap()-before, 6<<20)
	require.Len(t, hs.queues, maxHistories)
}

// failTwice runs one task of a new queue, which succeeds at its third attempt.
func failTwice(t *testing.T, n *node.Node, name string, mode workqueue.Mode) {
	t.Helper()
	cfg := workqueue.Config{Mode: mode, Backoff: func(int, error) time.Duration { return time.Second }}
	q, err := workqueue.Open[int](n, name, cfg)
	require.NoError(t, err)
	id, err := q.Submit(t.Context(), 0)
	require.NoError(t, err)
	time.Sleep(2 * sampleEvery)

	go func() {
		_ = q.Handle(t.Context(), func(_ context.Context, task *workqueue.Task[int]) error {
			if task.Attempt < 3 {
				return errors.New("down")
			}
			return nil
		}, workqueue.Workers{}) // it ends with the test
	}()
	_, err = q.Wait(t.Context(), id)
	require.NoError(t, err)
	time.Sleep(2 * sampleEvery)
}

func TestRetriedAttemptsAreChartedWhereTheyAreCounted(t *testing.T) {
	testsize.Medium(t)
	inFakeTime(t, func(t *testing.T) {
		n := nodetest.New(t, 1).Node(0)
		c := newClient(t, n, Config{Record: true})
		requireUnknown := func(queue string) {
			t.Helper()
			h := read[historyView](c, "history?range=hour&"+queue)
			require.Equal(t, 1, *h.Succeeded)
			require.Nil(t, h.FailedAttempts)
			for _, p := range append(h.Points, read[queueView](c, "queue?"+queue).Points...) {
				require.Nil(t, p.FailedAttempts)
			}
		}

		failTwice(t, n, "fast", workqueue.Volatile)
		requireUnknown("name=fast&kind=volatile")

		failTwice(t, n, "new", workqueue.Durable)
		points := read[queueView](c, "queue?name=new").Points
		require.Positive(t, *points[len(points)-1].FailedAttempts)

		// Pages add samples as well. Counts that differed from the recorder's would look like new failures.
		for _, view := range []string{"queues", "queue?name=new"} {
			latest := c.recorder.charts.queuePoints(queueKey("new", false), 1)[0].Time
			time.Sleep(time.Until(time.UnixMilli(latest).Add(2*sampleEvery - 100*time.Millisecond)))
			require.Equal(t, http.StatusOK, c.get(view).Code)
			time.Sleep(3 * sampleEvery)
		}
		for over := range historyRanges {
			h := read[historyView](c, "history?name=new&range="+over)
			require.Equal(t, []int{1, 0, 2}, []int{*h.Succeeded, *h.Failed, *h.FailedAttempts}, over)
			require.True(t, h.Continuous)
		}

		w := c.get("history?name=new&range=week")
		require.Equal(t, http.StatusBadRequest, w.Code)
		require.Contains(t, w.Body.String(), "week")
	})
}

func TestATimeWithoutAQuorumIsAGap(t *testing.T) {
	testsize.Large(t)
	inFakeTime(t, func(t *testing.T) {
		cluster := nodetest.New(t, 3)
		c := newClient(t, cluster.Node(0), Config{Record: true})
		failTwice(t, cluster.Node(0), "q", workqueue.Durable)

		cluster.Crash(1, 2)
		lost := time.Now().Add(3 * time.Second).UnixMilli()
		time.Sleep(3 * hourStep)
		require.NotEmpty(t, read[historyView](c, "history?name=q&range=hour").Points, "the past needs no quorum")
		back := time.Now().Add(-hourStep).UnixMilli()
		cluster.Restart(1, 2)
		time.Sleep(hourStep)

		points := read[historyView](c, "history?name=q&range=hour").Points
		for _, p := range points {
			require.False(t, p.Time > lost && p.Time < back, "a point during the outage")
		}
		require.GreaterOrEqual(t, points[len(points)-1].Time, back)
	})
}

func TestQueuesBeyondTheDeepestHundredAreRecordedAndTheirDeadTasksCounted(t *testing.T) {
	testsize.Large(t)
	inFakeTime(t, func(t *testing.T) {
		n, ctx := nodetest.Single(t), t.Context()
		c := newClient(t, n, Config{Record: true})
		submit := func(name string, tasks int) *workqueue.Queue[int] {
			q, err := workqueue.Open[int](n, name, workqueue.Config{})
			require.NoError(t, err)
			for range tasks {
				_, err = q.Submit(ctx, 0)
				require.NoError(t, err)
			}
			return q
		}
		kill := func(q *workqueue.Queue[int]) {
			die := func(context.Context, *workqueue.Task[int]) error { return workqueue.Dead(errors.New("down")) }
			go func() { _ = q.Handle(ctx, die, workqueue.Workers{}) }() // it ends with the test
		}

		require.Equal(t, &deadCount{}, read[overviewView](c, "overview").Dead)
		kill(submit("few", 1))
		time.Sleep(2 * sampleEvery)
		require.Equal(t, &deadCount{1, 1, []deadQueue{{"few", 1}}}, read[overviewView](c, "overview").Dead)

		for i := range 100 {
			submit(fmt.Sprint("deep", i), 4)
		}
		shallow := submit("shallow", 3)
		time.Sleep(sweepEvery + sampleEvery)
		kill(shallow)
		time.Sleep(sweepEvery + sampleEvery)

		require.Equal(t, &deadCount{4, 2, []deadQueue{{"shallow", 3}, {"few", 1}}}, read[overviewView](c, "overview").Dead)
		h := read[historyView](c, "history?name=shallow&range=day")
		require.Equal(t, []int{3, 3}, []int{*h.Failed, *h.FailedAttempts})
	})
}
