package workqueue

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/workqueue/internal/check"
)

// ticks is what a schedule has submitted so far.
func ticks(t *testing.T, q *Queue[string]) (all []string) {
	for x, err := range q.List(t.Context(), Filter{}) {
		require.NoError(t, err)
		var at string
		require.NoError(t, x.Payload(&at))
		all = append(all, at)
	}
	return all
}

func stamped(tick time.Time) string { return tick.Format("05.0") }

func TestATickBecomesOneTaskHoweverManyNodesRunIt(t *testing.T) {
	bubble(t, 3, func(t *testing.T, w *world, nodes []*node) {
		w.set(func() { w.skew = 3 * time.Second }) // of the cluster; the nodes' own time is of no account
		var q *Queue[string]
		for _, n := range nodes {
			var err error
			q, err = Open[string](n, "jobs", Config{})
			require.NoError(t, err)
			for range 2 { // again does no harm
				require.NoError(t, q.Cron(t.Context(), "report", Every(10*time.Second), stamped, RunOnce))
			}
		}
		pass(56 * time.Second)
		require.Equal(t, []string{"10.0", "20.0", "30.0", "40.0", "50.0"}, ticks(t, q))
		require.Less(t, w.commands(command.OpCron), 6+5+3, "all but one look before they write")
		late := 0
		for x := range q.List(t.Context(), Filter{}) {
			if x.Submitted.Sub(x.Submitted.Truncate(time.Second)) > 10*time.Millisecond {
				late++
			}
		}
		require.LessOrEqual(t, late, 1, "who had the last tick has the next one at once")
		s, err := q.Stats(t.Context())
		require.NoError(t, err)
		require.Equal(t, []CronInfo{{Name: "report", Schedule: "every 10s", Last: s.Schedules[0].Last}}, s.Schedules)
		require.Equal(t, "50.0", stamped(s.Schedules[0].Last))

		// A node that dies is stood in for.
		for _, n := range nodes[:2] {
			n.kill()
		}
		pass(20 * time.Second)
		require.Equal(t, []string{"10.0", "20.0", "30.0", "40.0", "50.0", "00.0", "10.0"}, ticks(t, q))
	})
}

func TestARemovedScheduleEndsEverywhere(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		a, err := Open[string](nodes[0], "jobs", Config{})
		require.NoError(t, err)
		b, err := Open[string](nodes[1], "jobs", Config{})
		require.NoError(t, err)
		for _, q := range []*Queue[string]{a, b} {
			require.NoError(t, q.Cron(t.Context(), "report", Every(10*time.Second), stamped, RunOnce))
			require.NoError(t, q.Cron(t.Context(), "rare", Every(24*time.Hour), stamped, RunOnce))
		}
		pass(15 * time.Second)
		require.NoError(t, a.RemoveCron(t.Context(), "report"))
		require.NoError(t, a.RemoveCron(t.Context(), "report"))
		require.NoError(t, a.RemoveCron(t.Context(), "rare"))
		pass(wantClockLife + time.Minute)
		require.Equal(t, []string{"10.0"}, ticks(t, a))
		s, err := b.Stats(t.Context())
		require.NoError(t, err)
		require.Empty(t, s.Schedules, "the other one does not bring it back")
	})
}

func TestTicksThatNobodyCouldSubmitAreCaughtUpWith(t *testing.T) {
	for c, want := range map[CatchUp][]string{
		RunOnce: {"10.0", "50.0", "00.0"}, RunAll: {"10.0", "20.0", "30.0", "40.0", "50.0", "00.0"}, SkipMissed: {"10.0", "50.0", "00.0"},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
				q, err := Open[string](nodes[0], "jobs", Config{})
				require.NoError(t, err)
				require.NoError(t, q.Cron(t.Context(), "report", Every(10*time.Second), stamped, c))
				pass(15 * time.Second)
				nodes[0].kill()
				pass(40 * time.Second)
				n := w.node("n1", 1)
				defer n.Close()
				q, err = Open[string](n, "jobs", Config{})
				require.NoError(t, err)
				require.NoError(t, q.Cron(t.Context(), "report", Every(10*time.Second), stamped, c))
				pass(8 * time.Second)
				require.Equal(t, want, ticks(t, q))
			})
		})
	}
}

// The ledger takes no tick before one that it has, so who cannot make one has to wait with those
// that follow.
func TestATickThatOneNodeCannotMakeIsMadeByAnother(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	// However long nobody can submit: who tries first then depends on it.
	for outage := time.Duration(0); outage < 30*time.Second; outage += 2300 * time.Millisecond {
		t.Run(outage.String(), func(t *testing.T) {
			bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
				var qs [2]*Queue[string]
				for i, n := range nodes {
					var err error
					qs[i], err = Open[string](n, "jobs", Config{})
					require.NoError(t, err)
					require.NoError(t, qs[i].Cron(t.Context(), "report", Every(10*time.Second), func(tick time.Time) string {
						if s := stamped(tick); i == 1 || s != "20.0" {
							return s
						}
						panic("only the other one can")
					}, RunAll))
					if i == 0 {
						pass(15 * time.Second) // from here on it goes first
					}
				}
				w.set(func() { w.noQuorum = true })
				pass(outage)
				w.set(func() { w.noQuorum = false })
				pass(40*time.Second - outage)
				require.Equal(t, []string{"10.0", "20.0", "30.0", "40.0", "50.0"}, ticks(t, qs[0]))
			})
		})
	}
}

func TestOptionsHoldForTheTasksOfASchedule(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		var mu sync.Mutex
		var ran []string
		q, err := Open[string](nodes[0], "jobs", Config{})
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		w.work.Go(func() {
			_ = q.Handle(ctx, func(_ context.Context, task *Task[string]) error {
				pass(25 * time.Second)
				mu.Lock()
				defer mu.Unlock()
				ran = append(ran, task.Payload)
				return nil
			}, Workers{N: 5})
		})
		require.NoError(t, q.Cron(t.Context(), "slow", Every(10*time.Second), stamped, RunAll, Unique("slow", 0)))
		pass(99 * time.Second)
		mu.Lock()
		defer mu.Unlock()
		require.Equal(t, []string{"10.0", "40.0", "10.0"}, ran, "a tick that comes while one runs is left out")
	})
}

type odd struct{ next func(time.Time) time.Time }

func (o odd) Next(t time.Time) time.Time { return o.next(t) }

func TestSchedulesThatCannotWorkAreRefused(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		q, err := Open[string](nodes[0], "jobs", Config{})
		require.NoError(t, err)
		for _, err := range []error{
			q.Cron(t.Context(), "", Every(time.Hour), stamped, RunOnce),
			q.Cron(t.Context(), "x", nil, stamped, RunOnce),
			q.Cron(t.Context(), "x", Every(time.Hour), nil, RunOnce),
			q.Cron(t.Context(), "x", Every(time.Hour), stamped, 9),
			q.Cron(t.Context(), "x", Every(0), stamped, RunOnce),
			q.Cron(t.Context(), "x", Every(-time.Hour), stamped, RunOnce),
			q.Cron(t.Context(), "x", Every(time.Millisecond), stamped, RunOnce),
			q.Cron(t.Context(), "x", odd{func(t time.Time) time.Time { return t }}, stamped, RunOnce),
			q.Cron(t.Context(), "x", odd{func(time.Time) time.Time { panic("odd") }}, stamped, RunOnce),
			q.Cron(t.Context(), "x", Every(time.Hour), stamped, RunOnce, Delay(time.Second)),
			q.Cron(t.Context(), "x", Every(time.Hour), stamped, RunOnce, After("d1")),
			q.Cron(t.Context(), "x", Every(time.Hour), stamped, RunOnce, OnceKey("k")),
			q.Cron(t.Context(), "x", Every(time.Hour), stamped, RunOnce, nil),
		} {
			var bad *InvalidError
			require.ErrorAs(t, err, &bad)
		}
		require.Zero(t, w.commands(command.OpCron))
		// What fails at one tick is left out, and the next one comes.
		require.NoError(t, q.Cron(t.Context(), "x", Every(10*time.Second), func(tick time.Time) string {
			switch s := stamped(tick); s {
			case "10.0":
				panic("no")
			case "20.0":
				return strings.Repeat("x", check.MaxPayload+1)
			default:
				return s
			}
		}, RunAll))
		pass(35 * time.Second)
		require.Equal(t, []string{"30.0"}, slices.Sorted(slices.Values(ticks(t, q))))
	})
}

// It was one a second, of each schedule on each node.
func TestAFullQueueIsAWarningAMinuteOfASchedule(t *testing.T) {
	testsize.Medium(t)
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		var said logtest.Buffer
		nodes[0].env.Log = slog.New(slog.NewTextHandler(&said, nil))
		q, err := Open[string](nodes[0], "jobs", Config{MaxReady: 1})
		require.NoError(t, err)
		require.NoError(t, q.Cron(t.Context(), "report", Every(10*time.Second), stamped, RunOnce))
		pass(5 * time.Minute)
		require.Contains(t, said.String(), ErrFull.Error())
		require.LessOrEqual(t, strings.Count(said.String(), "could not be submitted yet"), 5, "%v", &said)
	})
}
