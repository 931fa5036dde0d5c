package machine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// laneWithDead submits n tasks with one order key, and lets the first ones die.
func (r *timedRig) laneWithDead(n, dead int) (ids []command.TaskID) {
	for range n {
		ids = append(ids, r.submit("q", command.TaskSpec{OrderKey: "o"}))
	}
	for _, id := range ids[:dead] {
		r.finish(id, command.End{How: command.EndDead})
	}
	return ids
}

// runInOrder fails unless the tasks start in this order.
func (r *timedRig) runInOrder(ids ...command.TaskID) {
	r.t.Helper()
	for _, id := range ids {
		r.finish(id, command.End{How: command.EndDone})
	}
}

func TestRedrivenTasksReturnToTheirPlacesInAnyOrder(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.OrderedRedrive)
	ids := r.laneWithDead(7, 5)
	for _, i := range []int{1, 4, 2, 0, 3} {
		r.redrive("q", ids[i])
	}
	r.runInOrder(ids...)
}

func TestADisplacedTaskKeepsItsBackoff(t *testing.T) {
	t.Parallel()
	for _, failsFirst := range []bool{true, false} {
		r := newTimedRig(t, version.OrderedRedrive)
		ids := r.laneWithDead(3, 1)
		r.do(command.OpWant, &command.Want{Queue: "q", N: 1})
		retry := command.End{How: command.EndRetry, Delay: uint64(time.Hour)}
		if failsFirst {
			r.end(ids[1], retry)
			r.redrive("q")
		} else {
			r.redrive("q")
			require.EqualValues(t, 2, r.stats("q").Blocked, "a running task is not displaced")
			r.end(ids[1], retry)
		}

		r.runInOrder(ids[0])
		require.EqualValues(t, 1, r.stats("q").Retry)
		r.pass(time.Hour)
		r.runInOrder(ids[1:]...)
	}
}

func TestTheUpgradeSortsTasksThatWereRedrivenBefore(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.OrderedRedrive-1)
	ids := r.laneWithDead(5, 2)
	r.redrive("q", ids[0])
	r.apply(command.Cmd{Op: command.OpVersion}, &command.SetVersion{To: version.OrderedRedrive})
	r.redrive("q", ids[1])
	r.runInOrder(ids...)
}

func TestATaskThatWouldHoldUpTheGroupItWaitsForStaysDead(t *testing.T) {
	t.Parallel()
	for orderKey, want := range map[string]command.SweepAnswer{"o": {Cyclic: 1}, "other": {Done: 1}} {
		r := newTimedRig(t, version.OrderedRedrive)
		final := r.submit("g", command.TaskSpec{Opens: true})
		id := r.submit("q", command.TaskSpec{OrderKey: "o", After: []command.TaskID{final}, Deadline: second})
		r.pass(time.Minute)
		r.submit("q", command.TaskSpec{OrderKey: orderKey, Group: final, GroupQueue: "g"})
		require.Equal(t, want, r.redrive("q", id))
	}
}

func TestAFullKeyTakesBackTheHeadOfItsOrderKey(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.OrderedRedrive)
	r.limitKeys(command.PerKeySettings{MaxReady: 1})
	spec := command.TaskSpec{FairKey: "a", OrderKey: "a"}
	r.do(command.OpWant, &command.Want{Queue: "q", N: 1})
	first, later := r.submit("q", spec), r.submit("q", spec)
	r.end(first, command.End{How: command.EndDead})

	require.Equal(t, command.SweepAnswer{Done: 1}, r.redrive("q"))
	r.runInOrder(first, later)
}
