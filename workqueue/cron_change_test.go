package workqueue

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/seam/queuehost"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/workqueue/cron"
)

// runReport registers a schedule whose payloads are the label and the tick's minute and second.
func runReport(t *testing.T, n *node, label string, s Schedule, c CatchUp, opts ...TaskOption) *Queue[string] {
	t.Helper()
	q, err := Open[string](n, "jobs", Config{})
	require.NoError(t, err)
	require.NoError(t, q.Cron(t.Context(), "report", s, func(tick time.Time) string { return label + tick.Format("04:05") }, c, opts...))
	return q
}

// undescribed hides the String method of a schedule.
type undescribed struct{ Schedule }

func parsedLine(t *testing.T, line string) Schedule {
	s, err := cron.Parse(line, nil)
	require.NoError(t, err)
	return s
}

func TestAfterAChangeOnlyTicksThatWereDueAreCaughtUp(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	const s = time.Second
	for name, c := range map[string]struct {
		from, to Schedule
		want     []string
	}{
		"unchanged":            {Every(20 * s), Every(20 * s), []string{"00:20", "00:40", "01:00"}},
		"more frequent":        {Every(30 * s), Every(10 * s), []string{"00:30", "01:00", "01:10"}},
		"moved":                {Every(25 * s), Every(24 * s), []string{"01:12"}},
		"spelled differently":  {parsedLine(t, "* * * * *"), parsedLine(t, "0-59 * * * ?"), []string{"01:00"}},
		"own type, unchanged":  {undescribed{Every(30 * s)}, undescribed{Every(30 * s)}, []string{"00:30", "01:00"}},
		"own type, other rate": {undescribed{Every(time.Hour)}, undescribed{Every(10 * s)}, []string{"01:10"}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
				runReport(t, nodes[0], "", c.from, RunAll)
				nodes[0].kill()
				pass(65 * s)
				q := runReport(t, nodes[1], "", c.to, RunAll)
				pass(8 * s)
				require.Equal(t, c.want, ticks(t, q))
			})
		})
	}
}

func TestTheLatestDefinitionRunsUntilItsNodesAreGone(t *testing.T) {
	bubble(t, 3, func(t *testing.T, w *world, nodes []*node) {
		q := runReport(t, nodes[0], "old ", Every(10*time.Second), RunAll)
		pass(12 * time.Second)
		runReport(t, nodes[1], "new ", Every(15*time.Second), RunAll)
		runReport(t, nodes[2], "new ", Every(15*time.Second), RunAll)
		pass(20 * time.Second)
		nodes[2].kill()
		w.bury(nodes[2])
		pass(20 * time.Second)
		nodes[1].kill()
		w.bury(nodes[1])
		pass(20 * time.Second)
		require.Equal(t, []string{"old 00:10", "new 00:15", "new 00:30", "new 00:45", "old 01:00", "old 01:10"}, ticks(t, q))
		s, err := q.Stats(t.Context())
		require.NoError(t, err)
		require.Equal(t, "every 10s", s.Schedules[0].Schedule)
	})
}

func TestANodeThatStoodByRunsItsDefinitionWhenThatIsRegisteredAgain(t *testing.T) {
	bubble(t, 3, func(t *testing.T, w *world, nodes []*node) {
		q := runReport(t, nodes[0], "old ", Every(10*time.Second), RunAll)
		runReport(t, nodes[1], "new ", Every(15*time.Second), RunAll)
		pass(22 * time.Second)
		runReport(t, nodes[2], "old ", Every(10*time.Second), RunAll)
		pass(10 * time.Second)
		nodes[2].kill()
		w.bury(nodes[2])
		pass(30 * time.Second)
		require.Equal(t, []string{"new 00:15", "old 00:30", "old 00:40", "old 00:50", "old 01:00"}, ticks(t, q))
	})
}

func TestALaterDefinitionComesBackAfterItsNodeWasTakenForDead(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		q := runReport(t, nodes[0], "old ", Every(10*time.Second), RunAll)
		runReport(t, nodes[1], "new ", Every(25*time.Second), RunAll)
		w.bury(nodes[1])
		pass(17 * time.Second)
		w.set(func() { nodes[1].peer.alive = true })
		pass(35 * time.Second)
		require.Equal(t, []string{"old 00:10", "new 00:25", "new 00:50"}, ticks(t, q))
	})
}

func TestNewOptionsAndPayloadsOfAScheduleTakeEffect(t *testing.T) {
	for priority := range 2 {
		bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
			q := runReport(t, nodes[0], "old ", Every(10*time.Second), RunAll)
			pass(12 * time.Second)
			runReport(t, nodes[1], "new ", Every(10*time.Second), RunAll, Priority(priority))
			pass(20 * time.Second)
			nodes[1].kill()
			pass(10 * time.Second)
			w.bury(nodes[1])
			pass(15 * time.Second)
			require.Equal(t, []string{"old 00:10", "new 00:20", "new 00:30", "old 00:40", "old 00:50"}, ticks(t, q), "no tick is lost to the late news of the death")
		})
	}
}

func TestARemovedDefinitionDoesNotReturnWithItsName(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		q := runReport(t, nodes[0], "old ", Every(10*time.Second), RunAll)
		remover := runReport(t, nodes[1], "old ", Every(10*time.Second), RunAll)
		require.NoError(t, remover.RemoveCron(t.Context(), "report"))
		runReport(t, nodes[1], "new ", Every(15*time.Second), RunAll)
		pass(17 * time.Second)
		nodes[1].kill()
		w.bury(nodes[1])
		pass(30 * time.Second)
		require.Equal(t, []string{"new 00:15"}, ticks(t, q))
		require.Zero(t, held(nodes[0], "jobs", "crons"))
	})
}

func TestAScheduleOfVersion1GoesOnAndCanBeChangedAfterTheUpgrade(t *testing.T) {
	bubble(t, 3, func(t *testing.T, w *world, nodes []*node) {
		q := runReport(t, nodes[0], "a ", Every(10*time.Second), RunAll)
		pass(12 * time.Second)
		pass(10 * time.Second)
		runReport(t, nodes[1], "b ", Every(10*time.Second), RunAll)
		nodes[1].kill()
		pass(10 * time.Second)
		runReport(t, nodes[2], "c ", Every(3*time.Second), RunAll)
		pass(11 * time.Second)
		require.Equal(t, []string{"a 00:10", "a 00:20", "a 00:30", "c 00:33", "c 00:36", "c 00:39", "c 00:42"}, ticks(t, q))
	})
}

func TestALastTickInTheFutureIsReportedAndRecovers(t *testing.T) {
	for _, c := range []struct {
		ahead time.Duration
		want  []string
	}{
		{24 * time.Hour, []string{"00:10", "00:30", "00:40"}},
		{20 * time.Second, []string{"00:30", "00:40"}}, // no tick runs twice
	} {
		t.Run(fmt.Sprint(c.ahead), func(t *testing.T) {
			var log logtest.Buffer
			bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
				nodes[0].env.Log = slog.New(slog.NewTextHandler(&log, nil))
				w.set(func() { w.skew = c.ahead })
				q := runReport(t, nodes[0], "", Every(10*time.Second), RunAll)
				pass(12 * time.Second)
				w.set(func() { w.skew = 0 })
				pass(30 * time.Second)
				require.Equal(t, c.want, ticks(t, q))
			})
			require.Equal(t, 1, log.Count("is in the future"), "%s", &log)
		})
	}
}

func TestALeaderWhoseClockIsBehindRepeatsNoTick(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		q := runReport(t, nodes[0], "", Every(10*time.Second), RunAll)
		pass(12 * time.Second)
		w.set(func() { w.skew = -time.Hour })
		pass(20 * time.Second)
		w.set(func() { w.skew = 0 })
		pass(10 * time.Second)
		require.Equal(t, []string{"00:10", "00:20", "00:30", "00:40"}, ticks(t, q))
	})
}

func TestATickThatHasExpiredIsNotRun(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		runReport(t, nodes[0], "", Every(10*time.Second), RunAll, ExpireAfter(15*time.Second))
		nodes[0].kill()
		pass(42 * time.Second)
		q := runReport(t, nodes[1], "", Every(10*time.Second), RunAll, ExpireAfter(15*time.Second))
		pass(5 * time.Second)
		var states []string
		for x, err := range q.List(t.Context(), Filter{}) {
			require.NoError(t, err)
			states = append(states, x.State)
		}
		require.Equal(t, []string{"00:30", "00:40"}, ticks(t, q))
		require.Equal(t, []string{"dead", "ready"}, states, "the time counts from the tick")
	})
}

func TestExpireAfterCountsFromWhenATaskIsDue(t *testing.T) {
	for _, mode := range []Mode{Durable, Volatile} {
		bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
			q, err := Open[string](nodes[0], "jobs", Config{Mode: mode})
			require.NoError(t, err)
			for _, d := range []time.Duration{0, -time.Second, mostTime + 1} {
				_, err = q.Submit(t.Context(), "", ExpireAfter(d))
				require.ErrorAs(t, err, new(*InvalidError))
			}
			start := time.Now()
			id, err := q.Submit(t.Context(), "", ExpireAfter(2*time.Second), Delay(3*time.Second))
			require.NoError(t, err)
			r, err := q.Wait(t.Context(), id)
			require.NoError(t, err)
			require.Equal(t, "dead", r.State)
			require.Equal(t, 5*time.Second, time.Since(start).Round(time.Second))
		})
	}
}

// statsCounter counts the queries that list all schedules of a queue.
type statsCounter struct {
	queuehost.Ledger
	queries *atomic.Int32
}

func (l statsCounter) Query(ctx context.Context, q *command.Query) (command.Result, error) {
	if q.Kind == command.QueryStats && q.N == 0 {
		l.queries.Add(1)
	}
	return l.Ledger.Query(ctx, q)
}

// Otherwise the cost of a common tick would grow with the square of the number of schedules.
func TestATickDoesNotReadTheOtherSchedules(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		var q *Queue[string]
		var queries atomic.Int32
		for _, n := range nodes {
			n.env.Ledger = statsCounter{n.env.Ledger, &queries}
			q = runReport(t, n, "", Every(5*time.Second), RunAll)
		}
		pass(12 * time.Second)
		queries.Store(0) // each node has read them once, because a registration is a change
		pass(10 * time.Second)
		require.Zero(t, queries.Load())
		require.Equal(t, []string{"00:05", "00:10", "00:15", "00:20"}, ticks(t, q))
	})
}

// peakLedger records the largest number of commands in flight.
type peakLedger struct {
	queuehost.Ledger
	mu        sync.Mutex
	now, peak int
}

func (l *peakLedger) add(n int) (peak int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.now += n
	l.peak = max(l.peak, l.now)
	return l.peak
}

func (l *peakLedger) Do(ctx context.Context, op command.Op, body command.Message) (command.Result, error) {
	l.add(1)
	defer l.add(-1)
	return l.Ledger.Do(ctx, op, body)
}

func TestTicksOfOneInstantAreSentAFewHundredAtATime(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		ledger := &peakLedger{Ledger: nodes[0].env.Ledger}
		nodes[0].env.Ledger = ledger
		q, err := Open[string](nodes[0], "jobs", Config{})
		require.NoError(t, err)
		const schedules = wantActiveCrons + 100
		for i := range schedules {
			require.NoError(t, q.Cron(t.Context(), fmt.Sprint(i), Every(5*time.Second), stamped, RunOnce))
		}
		pass(5 * time.Second)
		require.Len(t, ticks(t, q), schedules)
		require.LessOrEqual(t, ledger.add(0), wantActiveCrons)
	})
}
