package workqueue

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// withJobs is a parallel bubble with the queue "jobs" open on the first node.
func withJobs(t *testing.T, n int, f func(t *testing.T, q *Queue[string], nodes []*node)) {
	t.Parallel()
	bubble(t, n, func(t *testing.T, w *world, nodes []*node) {
		q, err := Open[string](nodes[0], "jobs", Config{})
		require.NoError(t, err)
		f(t, q, nodes)
		w.set(func() { err = w.machine.Check() })
		require.NoError(t, err)
	})
}

func onlyCron(t *testing.T, q *Queue[string]) CronStatus {
	all, err := q.Crons(t.Context())
	require.NoError(t, err)
	require.Len(t, all, 1)
	return all[0]
}

func TestAPausedScheduleSkipsItsTicksEvenAfterADeploy(t *testing.T) {
	withJobs(t, 3, func(t *testing.T, q *Queue[string], nodes []*node) {
		every := undescribed{Every(10 * time.Second)}
		require.ErrorIs(t, q.PauseCron(t.Context(), "report"), ErrNoSchedule)
		runReport(t, nodes[1], "", every, RunAll)
		require.Zero(t, onlyCron(t, q).LastTick)
		require.Equal(t, 10, onlyCron(t, q).Next.Second())
		pass(19 * time.Second)
		require.NoError(t, q.PauseCron(t.Context(), "report"))
		pass(5 * time.Second)
		runReport(t, nodes[2], "", every, RunAll)
		pass(10 * time.Second)
		require.True(t, onlyCron(t, q).Paused)
		require.Zero(t, onlyCron(t, q).Next)
		require.NoError(t, q.ResumeCron(t.Context(), "report"))
		pass(3 * time.Second)
		s := onlyCron(t, q)
		require.Equal(t, []int{10, 40}, []int{s.LastTick.Second(), s.Next.Second()})
		pass(5 * time.Second)
		require.Equal(t, []string{"00:10", "00:40"}, ticks(t, q))
	})
}

func TestAManualRunMakesOneTaskWithTheLatestPayloadAndOptions(t *testing.T) {
	withJobs(t, 3, func(t *testing.T, q *Queue[string], nodes []*node) {
		runReport(t, nodes[1], "old ", Every(time.Hour), RunAll, Unique("report", 0))
		runReport(t, nodes[2], "new ", Every(time.Hour), RunAll, Unique("report", 0))
		before := onlyCron(t, q)
		id, err := q.RunCron(t.Context(), "report")
		require.NoError(t, err)
		nodes[2].kill()
		again, err := q.RunCron(t.Context(), "report")
		require.ErrorIs(t, err, ErrDuplicate)
		require.Equal(t, id, again)
		require.Equal(t, []string{"new 00:00"}, ticks(t, q))
		require.Equal(t, before, onlyCron(t, q))
	})
}

func TestAScheduleThatNoNodeRunsSaysSo(t *testing.T) {
	withJobs(t, 3, func(t *testing.T, q *Queue[string], nodes []*node) {
		runReport(t, nodes[1], "", Every(10*time.Second), RunOnce)
		nodes[1].kill()
		_, err := q.RunCron(t.Context(), "report")
		require.ErrorIs(t, err, ErrNoRunner)
		pass(125 * time.Second)
		require.True(t, onlyCron(t, q).Overdue)
		runReport(t, nodes[2], "", Every(10*time.Second), RunOnce)
		pass(3 * time.Second)
		require.False(t, onlyCron(t, q).Overdue)
		require.Equal(t, []string{"02:10"}, ticks(t, q), "the failed manual run does not happen later")
	})
}
