package machine

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
)

func (r *timedRig) redrive(queue string, ids ...command.TaskID) (a command.SweepAnswer) {
	r.t.Helper()
	res := r.do(command.OpSweep, &command.Sweep{Queue: queue, Filter: command.TaskFilter{States: 1 << command.StateDead, IDs: ids}})
	require.Equal(r.t, command.OK, res.Code, "%s", res.Body)
	require.NoError(r.t, command.Decode(res.Body, &a))
	return a
}

// poolsFor returns limits under which each pool holds n tasks that ran once without a payload.
func poolsFor(t *testing.T, n uint64) command.Bounds {
	r := newTimedRig(t, version.Second)
	r.ran("q", command.TaskSpec{}, command.EndDone)
	r.ran("q", command.TaskSpec{}, command.EndDead)
	return command.Bounds{AllKept: n * r.m.used().AllKept, AllDead: n * r.m.used().AllDead}
}

func TestDeadLettersHaveTheirOwnRetention(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct{ retention, dead, want time.Duration }{{0, 0, 14 * day}, {30 * day, 0, 30 * day}, {30 * day, day, day}} {
		for _, diedAt := range []uint64{version.First, version.Second} {
			r := newTimedRig(t, diedAt)
			id := r.ran("q", command.TaskSpec{}, command.EndDead)
			r.apply(command.Cmd{Op: command.OpVersion}, &command.SetVersion{To: version.Second})
			r.do(command.OpQueue, &command.QueueSettings{Queue: "q", Retention: uint64(c.retention), DeadRetention: uint64(c.dead)})
			r.elect(c.want - 1)
			require.Equal(t, "dead", r.state(id))
			r.pass(1)
			require.Equal(t, "forgotten", r.state(id))
		}
	}
}

func TestOnlyDeadLettersDisplaceDeadLetters(t *testing.T) {
	for _, b := range []command.Bounds{{Finished: 2, Dead: 2}, poolsFor(t, 2)} {
		r := newTimedRig(t, version.Second)
		r.do(command.OpBounds, &b)
		first := r.ran("q", command.TaskSpec{}, command.EndDead)
		for range 5 {
			r.ran("q", command.TaskSpec{}, command.EndDone)
			r.do(command.OpCancelTask, &command.CancelTask{ID: r.submit("q", command.TaskSpec{})})
		}
		r.ran("q", command.TaskSpec{}, command.EndDead)
		require.Equal(t, "dead", r.state(first))
		r.ran("q", command.TaskSpec{}, command.EndDead)
		require.Equal(t, "forgotten", r.state(first))
		s := r.stats("q")
		require.Equal(t, [2]uint64{2, 1}, [2]uint64{s.Dead, s.Done})
	}
}

func TestBusyQueuesLoseTheirFinishedTasksBeforeAQuietOne(t *testing.T) {
	testsize.Medium(t)
	for _, how := range []command.TaskEnd{command.EndDone, command.EndDead} {
		r := newTimedRig(t, version.Second)
		r.do(command.OpBounds, new(poolsFor(t, 10)))
		for _, queue := range []string{"quiet", "quiet"} {
			r.ran(queue, command.TaskSpec{}, how)
		}
		for i := range 30 {
			r.ran([]string{"a", "a", "z"}[i%3], command.TaskSpec{}, how)
		}
		for queue, want := range map[string]uint64{"quiet": 2, "a": 4, "z": 4} {
			s := r.stats(queue)
			require.Equal(t, want, s.Done+s.Dead, queue)
		}
	}
}

func TestRedriveTakesAUniqueKeyAgain(t *testing.T) {
	for name, c := range map[string]struct{ window, beforeDeath time.Duration }{
		"until it ends": {}, "window": {time.Hour, 0}, "window that ended first": {time.Second, time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTimedRig(t, version.Second)
			spec := command.TaskSpec{Unique: "k", Window: uint64(c.window)}
			var ids []command.TaskID
			for range 2 {
				ids = append(ids, r.submit("q", spec))
				r.pass(c.beforeDeath)
				r.finish(ids[len(ids)-1], command.End{How: command.EndDead})
			}
			after := r.submit("q", command.TaskSpec{After: ids[1:]})
			r.submit("q", command.TaskSpec{After: []command.TaskID{after}})

			require.Equal(t, command.SweepAnswer{Done: 1, Skipped: 3}, r.redrive("q"))
			require.Equal(t, ids[0], r.submit("q", spec), "a duplicate of the redriven task")
			r.finish(ids[0], command.End{How: command.EndDead})
			living := r.submit("q", spec)
			require.Equal(t, command.SweepAnswer{Skipped: 4}, r.redrive("q"))
			r.do(command.OpCancelTask, &command.CancelTask{ID: living})
			require.Equal(t, command.SweepAnswer{Done: 1}, r.redrive("q", ids[1]))
		})
	}
}

func TestRedriveObeysTheLimitsOfSubmit(t *testing.T) {
	testsize.Medium(t)
	r := newTimedRig(t, version.Second)
	redrive := func(id command.TaskID) command.Result {
		return r.do(command.OpSweep, &command.Sweep{Queue: "q", Filter: command.TaskFilter{States: 1 << command.StateDead, IDs: []command.TaskID{id}}})
	}
	keyed, choosy := r.ran("q", command.TaskSpec{Unique: "a"}, command.EndDead), r.ran("q", command.TaskSpec{Needs: []string{"gpu"}}, command.EndDead)

	r.do(command.OpBounds, &command.Bounds{Uniques: 1})
	r.submit("other", command.TaskSpec{Unique: "b"})
	require.Equal(t, table.Full(command.NoBound, "unique keys of all queues", 1), redrive(keyed))

	all := &command.Submit{Queue: "q"}
	for i := range maxDemands {
		all.Tasks = append(all.Tasks, command.TaskSpec{Needs: []string{fmt.Sprint(i)}})
	}
	require.Equal(t, command.OK, r.do(command.OpSubmit, all).Code, "a dead letter uses up no demand")
	require.Equal(t, table.Full(command.NoBound, "different demands for workers in the queue", maxDemands), redrive(choosy))
	r.do(command.OpSweep, &command.Sweep{Queue: "q", Purge: true, Filter: command.TaskFilter{States: 1 << command.StateReady}})
	require.Equal(t, command.OK, redrive(choosy).Code)
	r.do(command.OpWant, &command.Want{Queue: "q", N: 1})
	require.Equal(t, "ready", r.state(choosy), "it keeps its demand")
	r.do(command.OpWant, &command.Want{Queue: "q", N: 1, Labels: []string{"gpu"}})
	require.Equal(t, "running", r.state(choosy))
}

func TestAPauseCreatesNoQueueAndHoldsOnceThereIsOne(t *testing.T) {
	r := newTimedRig(t, version.Second)
	empty := newTimedRig(t, version.Second)
	require.EqualValues(t, command.NoSuchQueue, r.do(command.OpPause, &command.Pause{Queue: "typo"}).N)
	require.EqualValues(t, command.NoSuchQueue, r.do(command.OpPause, &command.Pause{Queue: "q", Paused: true}).N)
	require.True(t, r.redrive("typo").NoQueue)
	r.restore(empty)
	require.Empty(t, listQueues(t, r.m))
	require.True(t, r.stats("q").Paused)

	r.do(command.OpWant, &command.Want{Queue: "q", N: 1})
	id := r.submit("q", command.TaskSpec{})
	require.Equal(t, "ready", r.state(id))
	require.Equal(t, command.Result{}, r.do(command.OpPause, &command.Pause{Queue: "q"}))
	require.Equal(t, "running", r.state(id))
}

func TestADeletedQueueLeavesNothingBehind(t *testing.T) {
	r := newTimedRig(t, version.Second)
	r.do(command.OpBounds, &command.Bounds{Queues: 2})
	r.do(command.OpQueue, &command.QueueSettings{Queue: "q", MaxReady: 7})
	r.ran("q", command.TaskSpec{Unique: "w", Window: uint64(time.Hour)}, command.EndDone)
	claim := taskOf(t, r.m, r.ran("q", command.TaskSpec{Unique: "d"}, command.EndDead)).Claim
	r.submit("q", command.TaskSpec{OrderKey: "k", Delay: second})
	last := r.submit("q", command.TaskSpec{OrderKey: "k", Needs: []string{"gpu"}})
	dependent := r.submit("other", command.TaskSpec{After: []command.TaskID{last}})
	r.do(command.OpCron, &command.Cron{Queue: "q", Name: "c", New: true})
	r.do(command.OpWant, &command.Want{Queue: "q", N: 1})

	refused := func(force bool) (use command.QueueUse) {
		res := r.do(command.OpDeleteQueue, &command.DeleteQueue{Queue: "q", Force: force})
		require.Equal(t, command.Conflict, res.Code)
		require.NoError(t, command.Decode(res.Body, &use))
		return use
	}
	require.Equal(t, command.QueueUse{Workers: 1}, refused(true))
	r.do(command.OpWant, &command.Want{Queue: "q"})
	require.Equal(t, command.QueueUse{Unfinished: 2, Dead: 1, Schedules: 1}, refused(false))
	require.Equal(t, command.Result{}, r.do(command.OpDeleteQueue, &command.DeleteQueue{Queue: "q", Force: true}))
	require.Equal(t, command.NotFound, r.do(command.OpDeleteQueue, &command.DeleteQueue{Queue: "q"}).Code)
	require.Equal(t, "dead", r.state(dependent))
	require.Len(t, listTasks(t, r.m), 1)
	require.Zero(t, r.m.used().Uniques+r.m.used().Crons+r.m.used().Ledger)

	for _, name := range []string{"a", "b", "q"} {
		id := r.ran(name, command.TaskSpec{Unique: "w"}, command.EndDone)
		require.Greater(t, id, dependent)
		claim++
		require.Equal(t, claim, taskOf(t, r.m, id).Claim)
		require.Equal(t, command.Result{}, r.do(command.OpDeleteQueue, &command.DeleteQueue{Queue: name}))
	}
}
