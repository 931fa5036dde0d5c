package workqueue

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestTheDefaultBackoffIsSpreadOverAnIntervalThatDoubles(t *testing.T) {
	backoff := Config{}.withDefaults(0).Backoff
	for attempt, limit := range map[int]time.Duration{1: time.Second, 2: 2 * time.Second, 5: 16 * time.Second, 11: wantMaxBackoff, math.MaxInt: wantMaxBackoff} {
		var waits []time.Duration
		for range 1000 {
			waits = append(waits, backoff(attempt, nil))
		}
		require.InDelta(t, limit/20, slices.Min(waits), float64(limit/20), "attempt %d", attempt)
		require.InDelta(t, limit-limit/20, slices.Max(waits), float64(limit/20), "attempt %d", attempt)
	}
}

func TestATaskThatIsPutOffComesBackWhenItWasToldTo(t *testing.T) {
	inBothModes(t, 2, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		var saw journal
		ends := []error{Snooze(2 * time.Second), RetryAfter(3*time.Second, errors.New("later")), nil}
		_, stop := serve(t, nodes[1:], Config{Mode: mode}, 1, func(n string) Handler[load] {
			return saw.handler(n, func(int) error { return ends[len(saw.at)-1] })
		})
		defer stop()
		q, err := Open[load](nodes[0], "jobs", Config{Mode: mode})
		require.NoError(t, err)
		last := time.Now()
		id, err := q.Submit(t.Context(), load{}, Delay(time.Second))
		require.NoError(t, err)
		_, err = q.Wait(t.Context(), id)
		require.NoError(t, err)
		require.Len(t, saw.at, 3)
		for i, at := range saw.at {
			due := last.Add(time.Duration(i+1) * time.Second)
			require.WithinRange(t, at, due, due.Add(20*time.Millisecond))
			last = at
		}
	})
}

// Seen to fail: with a thief that takes nothing ahead.
func TestAThiefTakesShortTasksAheadAndLongOnesNot(t *testing.T) {
	testsize.Medium(t)
	for takes, want := range map[time.Duration][2]int{100 * time.Microsecond: {20, 150}, time.Second: {1, 2}} {
		bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
			q, err := Open[load](nodes[0], "jobs", Config{Mode: Volatile})
			require.NoError(t, err)
			_, err = q.SubmitAll(t.Context(), loads(1000))
			require.NoError(t, err)
			_, stop := serve(t, nodes[1:], Config{Mode: Volatile}, 1, func(string) Handler[load] {
				return func(context.Context, *Task[load]) error { pass(takes); return nil }
			})
			defer stop()
			most := 0
			for range 200 {
				pass(takes)
				s, err := q.Stats(t.Context())
				require.NoError(t, err)
				most = max(most, s.Running)
			}
			require.True(t, want[0] <= most && most <= want[1], "it had %d tasks of %v", most, takes)
		})
	}
}
