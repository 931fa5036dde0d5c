package workqueue

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func statsOf[T any](t *testing.T, q *Queue[T]) Stats {
	t.Helper()
	s, err := q.Stats(t.Context())
	require.NoError(t, err)
	return s
}

func idleHandler(string) Handler[load] {
	return func(context.Context, *Task[load]) error { return nil }
}

func TestTheSettingsOfAWorkerApplyWhileItHandlesTheQueue(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		q, _ := handleAs[load](t, nodes[0], Config{}, 1, 0)
		for range 2 {
			_, stop := handleAs[load](t, nodes[1], Config{Concurrency: 1}, 1, 0)
			pass(time.Second)
			require.Equal(t, 1, statsOf(t, q).Settings.Concurrency)
			stop()
			pass(time.Second)
			require.Zero(t, statsOf(t, q).Settings.Concurrency)
		}
	})
}

func TestWorkersFromBeforeAnUpgradeGetTheirSettingsBackAfterACrash(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		qs, stop := serve(t, nodes[:1], Config{Concurrency: 2}, 1, idleHandler)
		defer stop()
		pass(time.Second)
		pass(wantUpgradePoll + time.Second)
		_, stopOther := serve(t, nodes[1:], Config{Concurrency: 9, Retention: time.Second, Lease: time.Second}, 1, idleHandler)
		defer stopOther()
		pass(time.Second)
		require.Equal(t, 9, statsOf(t, qs[0]).Settings.Concurrency)
		nodes[1].kill()
		pass(2 * time.Second)
		s := statsOf(t, qs[0]).Settings
		require.Equal(t, 2, s.Concurrency)
		require.Equal(t, time.Hour, s.Retention)
	})
}

func TestALaterOpenFailsIfItWouldLoseASetting(t *testing.T) {
	bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		first := Config{MaxAttempts: 3, Rate: Rate{Starts: 5}}
		for _, harmless := range []Config{first, {}, first, {MaxAttempts: 3}, {Rate: Rate{Starts: 5, Per: time.Second}}} {
			_, err := Open[load](nodes[0], "q", harmless)
			require.NoError(t, err)
		}
		for field, lost := range map[string]Config{
			"MaxAttempts": {MaxAttempts: 1}, "Concurrency": {Concurrency: 1}, "Backoff": {Backoff: retryAtOnce}, "Steal": {Steal: Steal{Off: true}},
			"Retention": {Retention: time.Hour}, // the default, but it would not replace another process's value
		} {
			_, err := Open[load](nodes[0], "q", lost)
			require.ErrorContains(t, err, field+" differs from the Config")
		}
	})
}

func steadyBackoff(d time.Duration) Config {
	return Config{Backoff: func(int, error) time.Duration { return d }}
}

func TestALaterOpenMayRepeatABackoffButNotChangeIt(t *testing.T) {
	bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		_, err := Open[load](nodes[0], "q", steadyBackoff(time.Second))
		require.NoError(t, err)
		_, err = Open[load](nodes[0], "q", steadyBackoff(time.Second))
		require.NoError(t, err)
		_, err = Open[load](nodes[0], "q", Config{Backoff: retryAtOnce})
		require.ErrorContains(t, err, "Backoff differs")
	})
}
