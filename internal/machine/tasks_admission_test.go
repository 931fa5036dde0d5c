package machine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

func TestARedrivenTaskNeedsItsPredecessorToSucceed(t *testing.T) {
	t.Parallel()
	cancel := func(r *timedRig, id command.TaskID) {
		r.redrive("charge")
		r.do(command.OpCancelTask, &command.CancelTask{ID: id})
	}
	succeed := func(r *timedRig, id command.TaskID) {
		r.redrive("charge")
		r.finish(id, command.End{How: command.EndDone})
	}
	for name, c := range map[string]struct {
		change func(*timedRig, command.TaskID)
		wait   time.Duration
		want   string
	}{
		"dead":                    {func(*timedRig, command.TaskID) {}, 0, "dead"},
		"redriven":                {func(r *timedRig, _ command.TaskID) { r.redrive("charge") }, 0, "waiting"},
		"cancelled":               {cancel, 0, "dead"},
		"cancelled and forgotten": {cancel, 2 * time.Hour, "dead"},
		"done":                    {succeed, 0, "ready"},
		"done and forgotten":      {succeed, 2 * time.Hour, "ready"},
	} {
		for _, diedAt := range []uint64{version.Second, version.Third} {
			r := newTimedRig(t, diedAt)
			charge := r.submit("charge", command.TaskSpec{})
			spec := command.TaskSpec{After: []command.TaskID{charge}}
			early := r.submit("ship", spec)
			r.finish(charge, command.End{How: command.EndDead})
			late := r.submit("ship", spec)
			r.reachThird()
			c.change(r, charge)
			r.pass(c.wait)
			r.redrive("ship", early, late)
			require.Equal(t, []string{c.want, c.want}, []string{r.state(early), r.state(late)}, name)
		}
	}
}

func (r *timedRig) reachThird() {
	r.apply(command.Cmd{Op: command.OpVersion}, &command.SetVersion{To: version.Third})
}

// sinceThird checks the result of a scenario under the released rules and under those of version 3.
func sinceThird[T any](t *testing.T, before, after T, scenario func(*timedRig) T) {
	t.Helper()
	require.Equal(t, before, scenario(newTimedRig(t, version.Second)), "version 2")
	require.Equal(t, after, scenario(newTimedRig(t, version.Third)), "version 3")
}

func TestARedrivenTaskKeepsItsTimes(t *testing.T) {
	t.Parallel()
	sinceThird(t, []string{"ready", "ready", "ready"}, []string{"scheduled", "ready", "dead"}, func(r *timedRig) (states []string) {
		first := r.ran("q", command.TaskSpec{}, command.EndDead)
		id := r.submit("q", command.TaskSpec{After: []command.TaskID{first}, Delay: uint64(time.Hour), Deadline: uint64(2 * time.Hour)})
		r.redrive("q")
		r.finish(first, command.End{How: command.EndDone})
		for range 3 {
			states = append(states, r.state(id))
			r.pass(time.Hour)
		}
		return states
	})
}

func TestALateTaskIsRedrivenOnlyIfNamed(t *testing.T) {
	t.Parallel()
	for _, diedAt := range []uint64{version.Second, version.Third} {
		r := newTimedRig(t, diedAt)
		failed := r.ran("q", command.TaskSpec{Deadline: second}, command.EndDead)
		expired := r.submit("q", command.TaskSpec{Deadline: second})
		r.pass(time.Minute)
		r.reachThird()
		require.Equal(t, command.SweepAnswer{Expired: 2}, r.redrive("q"))
		require.Equal(t, []uint64{2, 1}, []uint64{r.stats("q").Dead, r.stats("q").Expired})
		r.do(command.OpSweep, &command.Sweep{Queue: "q", Filter: command.TaskFilter{States: command.ExpiredTasks}})
		require.Equal(t, command.SweepAnswer{Done: 1}, r.redrive("q", failed))
		r.pass(time.Minute)
		require.Equal(t, []string{"ready", "ready"}, []string{r.state(failed), r.state(expired)})
	}
}

func TestExpiredTasksDoNotDisplaceFailures(t *testing.T) {
	t.Parallel()
	for _, limit := range []command.Bounds{{Dead: 3}, {AllDead: 2000}} {
		sinceThird(t, "forgotten", "dead", func(r *timedRig) string {
			r.do(command.OpBounds, &limit)
			failed := r.ran("q", command.TaskSpec{}, command.EndDead)
			for range 20 {
				r.submit("q", command.TaskSpec{Deadline: second})
			}
			r.pass(time.Minute)
			require.Less(t, r.stats("q").Dead, uint64(20))
			return r.state(failed)
		})
	}
}

func TestOnlyAnInterruptionSuspendsADeadline(t *testing.T) {
	t.Parallel()
	interrupted, unstarted := command.End{How: command.EndRelease, Interrupted: true}, command.End{How: command.EndRelease}
	for want, cases := range map[string][][]command.End{
		"ready": {{interrupted}, {interrupted, unstarted}, {{How: command.EndRelease, Interrupted: true, Delay: 10 * second}}},
		"dead":  {{unstarted}, {interrupted, {How: command.EndRetry}}, {interrupted, {How: command.EndRelease, Delay: 1}}},
	} {
		for _, ends := range cases {
			sinceThird(t, "dead", want, func(r *timedRig) string {
				id := r.submit("q", command.TaskSpec{Deadline: second})
				for _, e := range ends {
					r.finish(id, e)
				}
				r.pass(time.Minute)
				return r.state(id)
			})
		}
	}
}

func TestABackupDoesNotExpireARunningTask(t *testing.T) {
	t.Parallel()
	sinceThird(t, "dead", "ready", func(r *timedRig) string {
		id := r.submit("q", command.TaskSpec{Deadline: second})
		r.do(command.OpWant, &command.Want{Queue: "q", N: 1})
		r.pass(time.Minute)
		r.restore(r)
		return r.state(id)
	})
}

func TestAStartInAnotherRoundCostsATenantNoTurn(t *testing.T) {
	t.Parallel()
	for _, other := range []command.TaskSpec{
		{FairKey: "a", Priority: 5, Needs: []string{"cpu"}}, {FairKey: "a", Needs: []string{"gpu"}}, {Priority: 5}, {Needs: []string{"gpu"}},
	} {
		sinceThird(t, "ready", "running", func(r *timedRig) string {
			id := r.submit("q", command.TaskSpec{FairKey: other.FairKey, Needs: []string{"cpu"}})
			r.submit("q", command.TaskSpec{FairKey: "b", Needs: []string{"cpu"}})
			r.ran("q", other, command.EndDone)
			r.do(command.OpWant, &command.Want{Queue: "q", N: 1, Labels: []string{"cpu"}})
			return r.state(id)
		})
	}
}

func TestAnotherPoolDoesNotStarveALowPriority(t *testing.T) {
	t.Parallel()
	sinceThird(t, "ready", "running", func(r *timedRig) string {
		gpu := []string{"gpu"}
		id := r.submit("q", command.TaskSpec{Needs: gpu})
		for range 33 {
			r.ran("q", command.TaskSpec{}, command.EndDone)
			r.submit("q", command.TaskSpec{Needs: gpu, Priority: 5})
			r.do(command.OpWant, &command.Want{Queue: "q", N: 1, Labels: gpu})
		}
		return r.state(id)
	})
}

func TestARestoreKeepsWhatOperatorsHaveSet(t *testing.T) {
	t.Parallel()
	old := newTimedRig(t, version.Third)
	limit := command.QueueSettings{Queue: "q", MaxRunning: 2}
	old.do(command.OpOverrideQueue, &command.OverrideQueue{QueueSettings: limit, Set: command.SetMaxRunning})
	old.do(command.OpPause, &command.Pause{Queue: "q", Paused: true})

	r := newTimedRig(t, version.Third)
	r.do(command.OpQueue, &command.QueueSettings{Queue: "q", MaxRunning: 9})
	r.restore(old)
	require.True(t, r.stats("q").Paused, "a new cluster follows the backup")
	require.EqualValues(t, 2, r.stats("q").Settings.MaxRunning)

	r.do(command.OpPause, &command.Pause{Queue: "q"})
	r.do(command.OpOverrideQueue, &command.OverrideQueue{QueueSettings: limit, Reset: true})
	r.restore(old)
	require.False(t, r.stats("q").Paused)
	require.EqualValues(t, 9, r.stats("q").Settings.MaxRunning)
}

func TestTheStartsSinceABackupCountAgainstTheRate(t *testing.T) {
	t.Parallel()
	sinceThird(t, "running", "ready", func(r *timedRig) string {
		r.do(command.OpQueue, &command.QueueSettings{Queue: "q", Every: uint64(time.Hour)})
		r.ran("q", command.TaskSpec{}, command.EndDone)
		r.restore(newTimedRig(t, version.Second))
		r.do(command.OpWant, &command.Want{Queue: "q", N: 1})
		return r.state(r.submit("q", command.TaskSpec{}))
	})
}

func TestARefusedScheduleCreatesNoQueue(t *testing.T) {
	t.Parallel()
	sinceThird(t, "q", "", func(r *timedRig) string {
		r.m.limit.Crons = 1
		r.do(command.OpCron, &command.Cron{Queue: "other", Name: "daily", New: true})
		r.do(command.OpCron, &command.Cron{Queue: "q", Name: "daily", New: true})
		return r.stats("q").Settings.Queue
	})
}

func TestStatsShowTheDeadRetentionOfVersion1(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.First)
	r.submit("q", command.TaskSpec{})
	require.EqualValues(t, time.Hour, r.stats("q").Settings.DeadRetention)
}

func TestTheOldestRunningAttemptMayBeCancelled(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.Third)
	r.do(command.OpWant, &command.Want{Queue: "q", N: 2})
	id := r.submit("q", command.TaskSpec{})
	r.pass(time.Minute)
	r.submit("q", command.TaskSpec{})
	require.EqualValues(t, time.Minute, r.stats("q").OldestRunning)
	r.do(command.OpCancelTask, &command.CancelTask{ID: id})
	require.EqualValues(t, time.Minute, r.stats("q").OldestRunning)
}

func TestTheNewestTasksArePagedAcrossAForgottenOne(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.Third)
	ids := []command.TaskID{r.submit("q", command.TaskSpec{}), r.submit("q", command.TaskSpec{}), r.submit("q", command.TaskSpec{})}
	q := command.Query{Kind: command.QueryNewestTasks, Name: "q", Limit: 1, Filter: command.TaskFilter{States: 1 << command.StateReady}}
	var page command.TaskList
	ask(t, r.m, &q, &page)
	require.Equal(t, ids[1:], []command.TaskID{page.Next, page.Tasks[0].ID})
	r.do(command.OpSweep, &command.Sweep{Queue: "q", Purge: true, Filter: command.TaskFilter{States: q.Filter.States, IDs: ids[1:2]}})
	q.Seq = uint64(page.Next)
	ask(t, r.m, &q, &page)
	require.Equal(t, []command.TaskID{0, ids[0]}, []command.TaskID{page.Next, page.Tasks[0].ID})
}
