package machine

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// lateDebounce is past its deadline on arrival, and so frees the key "k".
var lateDebounce = command.TaskSpec{Unique: "k", Replace: true, Deadline: command.DeadlinePassed}

// submitAll submits to the queue "q", and returns the code and the state of each task.
func (r *timedRig) submitAll(specs ...command.TaskSpec) (command.Code, []string) {
	r.t.Helper()
	res := r.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: specs})
	if res.Code != command.OK {
		return res.Code, nil
	}
	var answer command.SubmitAnswer
	require.NoError(r.t, command.Decode(res.Body, &answer))
	var states []string
	for _, id := range answer.IDs {
		states = append(states, r.state(id))
	}
	return res.Code, states
}

func TestAForgottenPredecessorBehindALateDebounceDoesNotPanic(t *testing.T) {
	t.Parallel()
	holders := map[string]func(*timedRig){
		"the debounce replaces a task": func(r *timedRig) { r.submit("q", command.TaskSpec{Unique: "k"}) },
		"the debounce makes a task": func(r *timedRig) {
			r.ran("q", command.TaskSpec{Unique: "k", Window: uint64(time.Hour)}, command.EndDone)
		},
	}
	for name, hold := range holders {
		for v, want := range map[uint64]string{version.Third: fmt.Sprint(command.OK, " [dead dead]"), version.Fourth: fmt.Sprint(command.NotFound, " []")} {
			r := newTimedRig(t, v)
			forgotten := r.ran("q", command.TaskSpec{}, command.EndDone)
			r.pass(2 * time.Hour)
			hold(r)
			code, states := r.submitAll(lateDebounce, command.TaskSpec{Unique: "k", After: []command.TaskID{forgotten}})
			require.Equal(t, want, fmt.Sprint(code, " ", states), "%s, version %d", name, v)
		}
	}
}

func TestAnUnknownPredecessorIsNotTakenForALaterTask(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.Third)
	future := r.submit("q", command.TaskSpec{Unique: "k"}) + 2
	r.submitAll(lateDebounce, command.TaskSpec{Unique: "k", After: []command.TaskID{future}})
	require.Equal(t, future, r.submit("q", command.TaskSpec{}))
	r.finish(future, command.End{How: command.EndDone}) // the rig compares with a replica from a snapshot
}

func TestADuplicateMayNameAForgottenPredecessor(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.Newest)
	r.submit("q", command.TaskSpec{Unique: "k"})
	timely := lateDebounce
	timely.Deadline = uint64(time.Hour)
	_, states := r.submitAll(timely, command.TaskSpec{Unique: "k", After: []command.TaskID{1}})
	require.Equal(t, []string{"ready", "ready"}, states)
}

func TestATaskThatIsDeadOnArrivalPassesItsKeyOn(t *testing.T) {
	t.Parallel()
	for _, v := range []uint64{version.Third, version.Newest} {
		r := newTimedRig(t, v)
		failed := r.ran("q", command.TaskSpec{}, command.EndDead)
		_, states := r.submitAll(
			command.TaskSpec{Unique: "k", Deadline: command.DeadlinePassed},
			command.TaskSpec{Unique: "k", After: []command.TaskID{failed}},
			lateDebounce,
			command.TaskSpec{Unique: "k"},
		)
		require.Equal(t, []string{"dead", "dead", "dead", "ready"}, states, "version %d", v)
	}
}

func TestATaskThatTakesAFreedKeyCountsTowardsTheLimits(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.Newest)
	r.do(command.OpBounds, &command.Bounds{Pending: 100})
	r.submit("q", command.TaskSpec{Unique: "k"})
	code, _ := r.submitAll(lateDebounce, command.TaskSpec{Unique: "k", Payload: make([]byte, 101)})
	require.Equal(t, command.Full, code)
}

// closedGroup returns a closed group whose only member has the key "k".
func (r *timedRig) closedGroup() command.Grouping {
	g := command.Grouping{Group: r.submit("q", command.TaskSpec{Opens: true}), GroupQueue: "q"}
	r.submit("q", command.TaskSpec{Unique: "k", Grouping: g})
	r.do(command.OpCloseGroup, &command.CloseGroup{Queue: "q", ID: g.Group})
	return g
}

func TestNoMemberIsAddedToAGroupThatHasEnded(t *testing.T) {
	t.Parallel()
	for v, want := range map[uint64]string{version.Third: "ready", version.Fourth: "waiting"} {
		r := newTimedRig(t, v)
		g := r.closedGroup()
		r.submitAll(lateDebounce, command.TaskSpec{Grouping: g})
		require.Equal(t, want, r.state(g.Group), "one submit, version %d", v)

		r = newTimedRig(t, v)
		g = r.closedGroup()
		r.do(command.OpTxn, &command.Txn{Submits: []command.Submit{
			{Queue: "q", Tasks: []command.TaskSpec{lateDebounce}},
			{Queue: "other", Tasks: []command.TaskSpec{{Grouping: g}}},
		}})
		require.Equal(t, want, r.state(g.Group), "a transaction, version %d", v)
	}

	r := newTimedRig(t, version.Newest)
	g := r.closedGroup()
	r.submitAll(lateDebounce)
	r.submit("q", command.TaskSpec{Unique: "k"})
	member := command.TaskSpec{Unique: "k", Grouping: g}
	code, _ := r.submitAll(lateDebounce, member)
	require.Equal(t, command.Conflict, code, "the member only seems to be a duplicate")
	twice := &command.Txn{Submits: []command.Submit{
		{Queue: "q", Tasks: []command.TaskSpec{lateDebounce}},
		{Queue: "q", Tasks: []command.TaskSpec{member}},
	}}
	require.Equal(t, command.Invalid, r.do(command.OpTxn, twice).Code)
}
