package machine

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

var debounced = command.TaskSpec{Unique: "k", OrderKey: "k", Replace: true}

func (r *timedRig) sweepPart(c command.Sweep) (a command.SweepAnswer) {
	r.t.Helper()
	res := r.do(command.OpSweep, &c)
	require.Equal(r.t, command.OK, res.Code, "%s", res.Body)
	require.NoError(r.t, command.Decode(res.Body, &a))
	return a
}

// sweepAll sends the parts of a sweep as a client does, and returns the count.
func (r *timedRig) sweepAll(c command.Sweep) (done uint64) {
	r.t.Helper()
	for limit := c.Limit; ; c.Limit = limit - min(limit, done) {
		a := r.sweepPart(c)
		if done, c.From = done+a.Done, a.Next; a.Next == 0 || limit > 0 && done >= limit {
			return done
		}
	}
}

func (r *timedRig) states(ids ...command.TaskID) (all []string) {
	for _, id := range ids {
		all = append(all, r.state(id))
	}
	return all
}

func TestRedriveRunsOnlyTheLastDebouncedPayload(t *testing.T) {
	t.Parallel()
	for v, want := range map[uint64][]string{version.Third: {"ready", "dead", "dead"}, version.Fourth: {"dead", "dead", "ready"}} {
		r := newTimedRig(t, v)
		ids := []command.TaskID{r.ran("q", debounced, command.EndDead), r.ran("q", debounced, command.EndDead), r.ran("q", debounced, command.EndDead)}
		r.redrive("q")
		require.Equal(t, want, r.states(ids...), "version %d", v)
	}
}

func TestATaskThatDiesAfterALaterDebouncedSubmitStaysDead(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.Fourth)
	old := r.submit("q", debounced)
	r.do(command.OpWant, &command.Want{Queue: "q", N: 1})
	last := r.submit("q", debounced)
	r.do(command.OpFinish, &command.Finish{Queue: "q", Ends: []command.End{{ID: old, Claim: taskOf(t, r.m, old).Claim, How: command.EndDead}}})
	r.finish(last, command.End{How: command.EndDone})
	require.Equal(t, command.SweepAnswer{Superseded: 1}, r.redrive("q", old))

	r.submitAll(lateDebounce, debounced)
	require.Equal(t, command.SweepAnswer{Superseded: 2}, r.redrive("q"), "one that is dead on arrival")
}

func TestAFilterFindsADeadTaskByItsUniqueKey(t *testing.T) {
	t.Parallel()
	for v, want := range map[uint64]uint64{version.Third: 0, version.Fourth: 1} {
		r := newTimedRig(t, v)
		r.ran("q", command.TaskSpec{Unique: "k"}, command.EndDead)
		r.ran("q", command.TaskSpec{Unique: "other"}, command.EndDead)
		require.Equal(t, want, r.sweepAll(command.Sweep{Queue: "q", Key: "k", Filter: command.TaskFilter{States: 1 << command.StateDead}}))
	}
}

func TestAChangeOfTheRateKeepsTheStartsThatWereLeft(t *testing.T) {
	t.Parallel()
	type rate struct {
		every time.Duration
		burst uint64
	}
	for name, c := range map[string]struct {
		used    uint64
		changes []rate
		want    map[uint64]uint64 // further starts, by version
	}{
		"lower":             {10, []rate{{10 * time.Hour, 10}}, map[uint64]uint64{version.Third: 9, version.Fourth: 0}},
		"lower, half used":  {5, []rate{{10 * time.Hour, 10}}, map[uint64]uint64{version.Third: 9, version.Fourth: 5}},
		"higher, half used": {5, []rate{{time.Minute, 10}}, map[uint64]uint64{version.Third: 0, version.Fourth: 5}},
		"stricter and back": {10, []rate{{time.Hour, 1}, {time.Hour, 10}}, map[uint64]uint64{version.Third: 9, version.Fourth: 0}},
		"a smaller burst":   {1, []rate{{time.Hour, 3}}, map[uint64]uint64{version.Third: 2, version.Fourth: 3}},
	} {
		for v, want := range c.want {
			r := newTimedRig(t, v)
			set := func(to rate) {
				r.do(command.OpQueue, &command.QueueSettings{Queue: "q", Every: uint64(to.every), Burst: to.burst})
			}
			set(rate{time.Hour, 10})
			r.submitAll(make([]command.TaskSpec, 30)...)
			r.do(command.OpWant, &command.Want{Queue: "q", N: c.used})
			for _, to := range c.changes {
				set(to)
			}
			r.do(command.OpWant, &command.Want{Queue: "q", N: 30})
			require.Equal(t, want, r.stats("q").Running-c.used, "%s, version %d", name, v)
		}
	}
}

func (r *timedRig) openGroup(in command.Grouping) command.Grouping {
	in.Opens = true
	return command.Grouping{Group: r.submit("q", command.TaskSpec{Grouping: in}), GroupQueue: "q"}
}

func only(id command.TaskID) []command.TaskID { return []command.TaskID{id} }

func TestAMemberThatWouldWaitForItsOwnGroupIsRefused(t *testing.T) {
	t.Parallel()
	type specs = []command.TaskSpec
	for name, prepare := range map[string]func(r *timedRig, g command.Grouping) specs{
		"behind a successor": func(r *timedRig, g command.Grouping) specs {
			r.submitAll(command.TaskSpec{OrderKey: "k"}, command.TaskSpec{OrderKey: "k", After: only(g.Group)}, command.TaskSpec{OrderKey: "k"})
			return specs{{OrderKey: "k", Grouping: g}}
		},
		"after a task behind a successor in another queue": func(r *timedRig, g command.Grouping) specs {
			r.submit("other", command.TaskSpec{OrderKey: "k", After: only(g.Group)})
			return specs{{After: only(r.submit("other", command.TaskSpec{OrderKey: "k"})), Grouping: g}}
		},
		"behind a successor of an outer group": func(r *timedRig, g command.Grouping) specs {
			r.submit("q", command.TaskSpec{OrderKey: "k", After: only(g.Group)})
			return specs{{OrderKey: "k", Grouping: r.openGroup(g)}}
		},
		"behind a successor in the same submit": func(_ *timedRig, g command.Grouping) specs {
			return specs{{OrderKey: "k", After: only(g.Group)}, {OrderKey: "k", Grouping: g}}
		},
		"behind the last of many successors": func(r *timedRig, g command.Grouping) specs {
			r.submitAll(slices.Repeat(specs{{After: only(g.Group)}}, 600)...)
			r.submitAll(command.TaskSpec{OrderKey: "k", After: only(g.Group)}, command.TaskSpec{OrderKey: "k"})
			return specs{{OrderKey: "k", Grouping: g}}
		},
	} {
		for v, want := range map[uint64]command.Code{version.Third: command.OK, version.Fourth: command.Conflict} {
			r := newTimedRig(t, v)
			g := r.openGroup(command.Grouping{})
			code, _ := r.submitAll(prepare(r, g)...)
			require.Equal(t, want, code, "%s, version %d", name, v)

			free := command.TaskSpec{OrderKey: "free", Grouping: g}
			r.submit("q", free)
			code, _ = r.submitAll(free, command.TaskSpec{OrderKey: "free", After: only(g.Group)})
			require.Equal(t, command.OK, code, "%s: members may precede a successor", name)
		}
	}
}

func TestAMemberThatWouldWaitForItsOwnGroupIsRedrivenOnlyAfterIt(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.Fourth)
	g := r.openGroup(command.Grouping{})
	r.ran("q", command.TaskSpec{OrderKey: "k", Grouping: g}, command.EndDead)
	r.submit("q", command.TaskSpec{OrderKey: "k", After: only(g.Group)})
	require.Equal(t, command.SweepAnswer{Cyclic: 1}, r.redrive("q"))
	r.do(command.OpCloseGroup, &command.CloseGroup{Queue: "q", ID: g.Group})
	require.Equal(t, command.SweepAnswer{Done: 1}, r.redrive("q"))
}

// chain returns a rig whose sweeps take two tasks at a time, and nine tasks of which each waits for the one before.
func chain(t *testing.T, v uint64, ordered bool) (r *timedRig, ids []command.TaskID) {
	t.Helper()
	r = newTimedRig(t, v)
	r.do(command.OpBounds, &command.Bounds{Slice: 1})
	ids = append(ids, r.submit("q", command.TaskSpec{OrderKey: "k", Delay: uint64(time.Hour)}))
	for i := range 8 {
		spec := command.TaskSpec{OrderKey: "k"}
		if !ordered {
			spec = command.TaskSpec{After: only(ids[i])}
		}
		ids = append(ids, r.submit("q", spec))
	}
	return r, ids
}

var cancelWaiting = command.Sweep{
	Queue: "q", Action: command.SweepCancel,
	Filter: command.TaskFilter{States: 1<<command.StateScheduled | 1<<command.StateBlocked | 1<<command.StateWaiting},
}

func TestASweepInPartsNeitherStartsNorOrphansItsTasks(t *testing.T) {
	t.Parallel()
	for _, v := range []uint64{version.Third, version.Fourth} {
		for _, c := range []struct{ ordered, purge, worker bool }{{true, false, true}, {true, false, false}, {true, true, true}, {false, false, true}} {
			r, ids := chain(t, v, c.ordered)
			if c.worker {
				r.do(command.OpWant, &command.Want{Queue: "q", N: 10})
			}
			sweep, want := cancelWaiting, "cancelled"
			if sweep.Purge = c.purge; c.purge {
				want = "forgotten"
			}
			done, got := r.sweepAll(sweep), r.states(ids...)
			all := done == 9 && slices.Equal(got, slices.Repeat([]string{want}, 9))
			require.Equal(t, v == version.Fourth, all, "version %d, %+v: %d, %v", v, c, done, got)
		}
	}
}

func TestASweepInPartsKeepsToItsLimit(t *testing.T) {
	t.Parallel()
	r, ids := chain(t, version.Fourth, true)
	r.do(command.OpWant, &command.Want{Queue: "q", N: 10})
	sweep := cancelWaiting
	sweep.Limit = 7
	require.EqualValues(t, 7, r.sweepAll(sweep))
	r.pass(0)
	require.Equal(t, []string{"cancelled", "cancelled", "running"}, r.states(ids[5:8]...))
}

func TestAnAbandonedSweepSparesNewTasksAndLapses(t *testing.T) {
	t.Parallel()
	r, ids := chain(t, version.Fourth, true)
	r.sweepPart(command.Sweep{Queue: "q", Action: command.SweepCancel, Filter: command.TaskFilter{States: 1<<command.StateStopping - 1}})
	r.finish(r.submit("q", command.TaskSpec{Priority: 9}), command.End{How: command.EndDone})
	r.pass(time.Minute)
	r.finish(ids[2], command.End{How: command.EndDone})
}

func TestTheOutcomeListsTheDeathsThatNoWorkerHasReported(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.Third)
	causes := func() (all []string) {
		for _, d := range r.last.Deaths {
			all = append(all, d.Cause)
		}
		return all
	}
	r.ran("q", command.TaskSpec{}, command.EndDead)
	require.Empty(t, causes())
	lost := r.submit("q", command.TaskSpec{})
	r.submit("q", command.TaskSpec{After: only(lost)})
	for range 4 {
		r.finish(lost, command.End{How: command.EndLost})
	}
	require.Equal(t, []string{"lost workers", "failed predecessor"}, causes())
	r.submit("q", command.TaskSpec{Deadline: second})
	r.openGroup(command.Grouping{})
	r.pass(8 * 24 * time.Hour)
	require.Equal(t, []string{"deadline", "abandoned group"}, causes())
}
