package machine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// startOne has a worker with these labels run one task of "q", and returns its payload.
func (r *timedRig) startOne(labels ...string) string {
	r.do(command.OpWant, &command.Want{Queue: "q", N: 1, Labels: labels})
	var claims command.Assignment
	res := r.m.Query(&command.Query{Kind: command.QueryClaims, Name: "q", Session: r.session})
	require.NoError(r.t, command.Decode(res.Body, &claims))

	x := taskOf(r.t, r.m, claims.Tasks[0].ID)
	r.do(command.OpFinish, &command.Finish{Queue: "q", Ends: []command.End{{ID: x.ID, Claim: x.Claim, How: command.EndDone}}})
	return string(x.Payload)
}

func TestTurnsDoNotGrowWithTheSetsOfLabels(t *testing.T) {
	labels := []string{"c1", "c2", "c3"}
	for v, want := range map[uint64]int{version.SharedTurns - 1: 3, version.SharedTurns: 6} {
		for _, key := range []string{"a", ""} {
			r := newTimedRig(t, v)
			for i := range 12 {
				r.submit("q", command.TaskSpec{FairKey: key, Needs: labels[i%3:][:1]})
				r.submit("q", command.TaskSpec{FairKey: "b", Needs: labels[:1], Payload: []byte("b")})
			}

			starts := ""
			for range 12 {
				starts += r.startOne(labels...)
			}
			require.Len(t, starts, want, "version %d, key %q", v, key)
		}
	}
}

// The price of the rule: a start on a special worker also uses the key's turn for its tasks without labels.
func TestTurnsOfASpecialWorkerCountForPlainTasks(t *testing.T) {
	for v, want := range map[uint64]string{version.SharedTurns - 1: "a", version.SharedTurns: "b"} {
		r := newTimedRig(t, v)
		r.submit("q", command.TaskSpec{FairKey: "a", Needs: []string{"gpu"}, Payload: []byte("gpu")})
		for _, key := range []string{"a", "b"} {
			r.submit("q", command.TaskSpec{FairKey: key, Payload: []byte(key)})
		}
		require.Equal(t, "gpu", r.startOne("gpu"))
		require.Equal(t, want, r.startOne())
	}
}

func (r *timedRig) deleteKeyPart(key string, upTo command.TaskID) (a command.KeyDeletion) {
	res := r.controlKey(key, command.ControlKey{Action: command.KeyActionDelete, UpTo: upTo})
	require.NoError(r.t, command.Decode(res.Body, &a))
	return a
}

// The price of the rule: a task that another producer submits while a handler is stopping is deleted too.
func TestKeyDeletionIncludesTheSuccessorOfACancelledHandler(t *testing.T) {
	for v, want := range map[uint64]string{version.WholeKeyDeletion - 1: "running", version.WholeKeyDeletion: "forgotten"} {
		r := newTimedRig(t, v)
		id := r.submitKeyed("a", 1)[0]
		r.do(command.OpWant, &command.Want{Queue: "q", N: 2})
		part := r.deleteKeyPart("a", 0)
		require.EqualValues(t, 1, part.Stopping)

		successor := r.submitKeyed("a", 1)[0]
		r.end(id, command.End{How: command.EndDone})
		part = r.deleteKeyPart("a", part.UpTo)
		require.False(t, part.Left || part.Stopping > 0)
		require.Equal(t, []string{"forgotten", want}, r.states(id, successor))
	}
}

func TestKeyDeletionEndsBesideAFasterProducer(t *testing.T) {
	r := newTimedRig(t, version.WholeKeyDeletion)
	r.do(command.OpBounds, &command.Bounds{Slice: 1})
	running := r.submitKeyed("a", 5)[0]
	r.do(command.OpWant, &command.Want{Queue: "q", N: 1})
	part := r.deleteKeyPart("a", 0)
	r.end(running, command.End{How: command.EndDone})
	for parts := 0; part.Left || part.Stopping > 0; parts++ {
		require.Less(t, parts, 10)
		r.submitKeyed("a", 5)
		part = r.deleteKeyPart("a", part.UpTo)
	}
	require.Equal(t, "ready", r.state(r.submitKeyed("a", 1)[0]), "the key is open again")
}

func TestKeyDeletionStartsOverAfterALongInterruption(t *testing.T) {
	r := newTimedRig(t, version.WholeKeyDeletion)
	r.do(command.OpBounds, &command.Bounds{Slice: 1})
	last := r.submitKeyed("a", 3)[2]
	part := r.deleteKeyPart("a", 0)

	r.pass(time.Minute)
	r.finish(last, command.End{How: command.EndDone})
	successor := r.submitKeyed("a", 1)[0]
	r.deleteKeyPart("a", part.UpTo)
	require.Equal(t, "forgotten", r.state(successor))
}

// The price of the rule: a flood pushes out the results of other keys that are older than five minutes.
func TestOldResultsGoBeforeRecentOnes(t *testing.T) {
	for v, want := range map[uint64][]string{
		version.OldResultsFirst - 1: {"done", "done", "forgotten", "forgotten"},
		version.OldResultsFirst:     {"forgotten", "done", "forgotten", "done"},
	} {
		r := newTimedRig(t, v)
		r.do(command.OpBounds, &command.Bounds{Finished: 4})
		run := func(key string) command.TaskID { return r.ran("q", command.TaskSpec{FairKey: key}, command.EndDone) }
		old := run("old")
		r.pass(6 * time.Minute)
		recent, first, second := run("recent"), run("job"), run("job")
		run("job")
		run("job")
		require.Equal(t, want, r.states(old, recent, first, second))
	}
}

func TestOldResultsOfTheLargestKeyGoBeforeThoseOfOthers(t *testing.T) {
	r := newTimedRig(t, version.OldResultsFirst)
	r.do(command.OpBounds, &command.Bounds{Finished: 4})
	quiet := r.ran("q", command.TaskSpec{FairKey: "quiet"}, command.EndDone)
	for range 10 {
		r.pass(3 * time.Minute)
		r.ran("q", command.TaskSpec{FairKey: "busy"}, command.EndDone)
	}
	require.Equal(t, "done", r.state(quiet))
}

// The price of the rule: a key that stays paused keeps the memory and the payloads of its dead tasks.
func TestPausedKeysKeepTheirDeadTasks(t *testing.T) {
	const fortnight = 14 * 24 * time.Hour
	for name, c := range map[string]struct {
		from, to uint64
		want     string
	}{
		"released": {version.PausedDeadTasks - 1, version.PausedDeadTasks - 1, "forgotten"},
		"upgraded": {version.PausedDeadTasks - 1, version.PausedDeadTasks, "dead"},
		"new":      {version.PausedDeadTasks, version.PausedDeadTasks, "dead"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTimedRig(t, c.from)
			var ids []command.TaskID
			for _, key := range []string{"paused", "", "other", "resting", "paused", "other"} {
				ids = append(ids, r.ran("q", command.TaskSpec{FairKey: key}, command.EndDead))
				r.pass(time.Minute)
			}
			r.pauseKey("paused", command.Indefinitely)
			r.pauseKey("resting", 2*fortnight)
			r.apply(command.Cmd{Op: command.OpVersion, Headroom: command.OperatorHeadroom}, &command.SetVersion{To: c.to})

			restored := newTimedRig(t, c.to)
			restored.restore(r)
			require.NoError(t, restored.m.Check())

			r.pass(fortnight - 90*time.Second)
			require.Equal(t, []string{c.want, "forgotten", "forgotten", "forgotten", c.want, "dead"}, r.states(ids...))

			r.controlKey("paused", command.ControlKey{Action: command.KeyActionResume})
			r.pass(time.Second)
			require.Equal(t, []string{"forgotten", "dead"}, r.states(ids[4:]...))
		})
	}
}

// The price of the rule: a purge of the ready tasks leaves those behind an order key or a pause.
func TestReadyMeansTheSameInStatesFiltersAndCounts(t *testing.T) {
	for v, c := range map[uint64]struct {
		held           string
		ready, waiting uint64
	}{version.OneReadyState - 1: {"ready", 3, 0}, version.OneReadyState: {"waiting", 1, 2}} {
		for state, want := range map[string]uint64{"ready": c.ready, "waiting": c.waiting} {
			r := newTimedRig(t, v)
			r.pauseKey("paused", time.Hour)
			head := r.submit("q", command.TaskSpec{OrderKey: "o"})
			blocked, throttled := r.submit("q", command.TaskSpec{OrderKey: "o"}), r.submitKeyed("paused", 1)[0]
			require.Equal(t, []string{"ready", c.held, c.held}, r.states(head, blocked, throttled))
			require.Equal(t, [2]uint64{1, 2}, [2]uint64{r.stats("q").Ready, r.stats("q").Waiting})

			states, _ := command.TaskStates(state)
			require.Equal(t, want, r.sweepAll(command.Sweep{Queue: "q", Purge: true, Filter: command.TaskFilter{States: states}}))
		}
	}
}

func TestWaitingSelectsThePackedTasksOfAPausedKey(t *testing.T) {
	r := shareRig{newTimedRig(t, version.OneReadyState)}
	r.pauseKey("paused", time.Hour)
	for range 10_000 {
		r.offer("q", "paused", 0)
	}

	ready, _ := command.TaskStates("ready")
	waiting, _ := command.TaskStates("waiting")
	require.Zero(t, r.sweepAll(command.Sweep{Queue: "q", Purge: true, Filter: command.TaskFilter{States: ready}}))
	require.EqualValues(t, 10_000, r.sweepAll(command.Sweep{Queue: "q", Purge: true, Filter: command.TaskFilter{States: waiting}}))
}
