package machine

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/timing"
	"github.com/clatter-go/clatter/internal/version"
)

func (r *timedRig) controlKey(key string, c command.ControlKey) command.Result {
	r.t.Helper()
	c.Queue, c.Key = "q", key
	res := r.do(command.OpControlKey, &c)
	require.Equal(r.t, command.OK, res.Code, "%s", res.Body)
	return res
}

func (r *timedRig) pauseKey(key string, d time.Duration) {
	r.controlKey(key, command.ControlKey{Action: command.KeyActionPause, For: uint64(d)})
}

func (r *timedRig) overrideKey(key string, o command.KeyOverride) {
	r.controlKey(key, command.ControlKey{Action: command.KeyActionOverride, Override: o})
}

func (r *timedRig) keyStats(key string) (s command.FairKeyStats) {
	res := r.m.Query(&command.Query{Kind: command.QueryFairKey, Name: "q", After: key})
	require.NoError(r.t, command.Decode(res.Body, &s))
	return s
}

func (r *timedRig) submitKeyed(key string, n int) []command.TaskID {
	r.t.Helper()
	var a command.SubmitAnswer
	res := r.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: slices.Repeat([]command.TaskSpec{{FairKey: key}}, n)})
	require.Equal(r.t, command.OK, res.Code, "%s", res.Body)
	require.NoError(r.t, command.Decode(res.Body, &a))
	return a.IDs
}

func (r *timedRig) limitKeys(s command.PerKeySettings) {
	r.do(command.OpOverrideQueue, &command.OverrideQueue{Queue: "q", PerKey: s, Set: command.SetPerKey})
}

// end ends the attempt of a running task.
func (r *timedRig) end(id command.TaskID, e command.End) command.Result {
	e.ID, e.Claim = id, taskOf(r.t, r.m, id).Claim
	return r.do(command.OpFinish, &command.Finish{Queue: "q", Ends: []command.End{e}})
}

func TestAChangedRateWakesSleepingKeysWithoutABurst(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.KeyLimits)
	r.do(command.OpBounds, &command.Bounds{Slice: 2})
	r.limitKeys(command.PerKeySettings{Every: uint64(time.Hour)})
	r.do(command.OpWant, &command.Want{Queue: "q", N: 1000})
	const keys = 7
	for i := range keys {
		r.submitKeyed(fmt.Sprint(i), 5)
	}
	require.Equal(t, []uint64{keys, 0, 4 * keys}, []uint64{r.stats("q").Running, r.stats("q").Ready, r.stats("q").Throttled})

	r.limitKeys(command.PerKeySettings{Every: 10 * second, Burst: 100})
	for range keys {
		r.pass(time.Millisecond)
	}
	require.EqualValues(t, keys, r.stats("q").Running)

	r.pass(10 * time.Second)
	for range keys {
		r.pass(time.Millisecond)
	}
	require.EqualValues(t, 2*keys, r.stats("q").Running)
}

func TestAClaimThatIsHandedBackCostsItsKeyNoStart(t *testing.T) {
	t.Parallel()
	for unstarted, want := range map[bool]string{true: "running", false: "ready"} {
		r := newTimedRig(t, version.KeyLimits)
		r.limitKeys(command.PerKeySettings{Every: uint64(time.Hour)})
		r.do(command.OpWant, &command.Want{Queue: "q", N: 2})
		id := r.submitKeyed("a", 1)[0]
		r.end(id, command.End{How: command.EndRelease, Unstarted: unstarted})
		require.Equal(t, want, r.state(id))
	}
}

func TestAKeyWithoutTasksIsForgottenWhenItsDebtHasPassed(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.KeyLimits)
	r.limitKeys(command.PerKeySettings{Every: 10 * second})
	r.ran("q", command.TaskSpec{FairKey: "tenant-name"}, command.EndDone)
	r.do(command.OpSweep, &command.Sweep{Queue: "q", Purge: true, Filter: command.TaskFilter{States: math.MaxUint32}})
	require.Contains(t, string(r.m.Encode()), "tenant-name")

	r.pass(2 * time.Minute)
	require.NotContains(t, string(r.m.Encode()), "tenant-name")
}

func TestAPauseRunsDuringAnOutageAndOnlyAFiniteOneHasAnAlarm(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.KeyLimits)
	r.do(command.OpWant, &command.Want{Queue: "q", N: 2})
	r.pauseKey("endless", math.MaxInt64)
	endless := r.submitKeyed("endless", 1)[0]
	_, due := r.m.tasks.Next()
	require.False(t, due)
	require.EqualValues(t, int64(math.MaxInt64), r.keyStats("endless").PausedUntil)

	r.pauseKey("hour", time.Hour)
	hour := r.submitKeyed("hour", 1)[0]
	r.elect(2 * time.Hour)
	require.Equal(t, []string{"ready", "running"}, r.states(endless, hour))
}

func TestAHandlersPauseCountsFromVersion9(t *testing.T) {
	t.Parallel()
	for v, want := range map[uint64]string{version.KeyLimits - 1: "running", version.KeyLimits: "ready"} {
		r := newTimedRig(t, v)
		ids := r.submitKeyed("a", 2)
		r.finish(ids[0], command.End{How: command.EndDone, PauseKey: uint64(time.Hour)})
		r.do(command.OpWant, &command.Want{Queue: "q", N: 1})
		require.Equal(t, want, r.state(ids[1]))
	}
}

func TestAClosedKeyDoesNotAgeItsLowPriorities(t *testing.T) {
	t.Parallel()
	for v, want := range map[uint64]string{version.KeyLimits - 1: "ready", version.KeyLimits: "running"} {
		r := newTimedRig(t, v)
		r.do(command.OpQueue, &command.QueueSettings{Queue: "q", MaxPerKey: 1})
		r.do(command.OpWant, &command.Want{Queue: "q", N: 100})
		first := r.submitKeyed("a", 2)[0]
		high := r.submit("q", command.TaskSpec{FairKey: "a", Priority: 2})
		r.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: slices.Repeat([]command.TaskSpec{{Priority: 2}}, 40)})
		r.end(first, command.End{How: command.EndDone})
		require.Equal(t, want, r.state(high))
	}
}

func TestARestoreKeepsThePresentPausesAndFillsInTheOthers(t *testing.T) {
	t.Parallel()
	old := newTimedRig(t, version.KeyLimits)
	old.pass(100 * time.Hour) // so that the two real times differ
	old.pauseKey("old", math.MaxInt64)
	old.pauseKey("both", math.MaxInt64)
	old.overrideKey("both", command.KeyOverride{Set: command.SetMaxPerKey, MaxRunning: 3})
	id := old.submitKeyed("both", 1)[0]

	r := newTimedRig(t, version.KeyLimits)
	r.elect(200 * time.Hour)
	r.pass(time.Hour)
	r.pauseKey("both", time.Hour)
	r.overrideKey("new", command.KeyOverride{Set: command.SetMaxPerKey, MaxRunning: 5})
	r.pass(500 * time.Second)
	until := r.keyStats("both").PausedUntil
	r.restore(old)

	require.NotZero(t, r.keyStats("old").PausedUntil)
	require.Equal(t, until, r.keyStats("both").PausedUntil)
	require.EqualValues(t, 3, r.keyStats("both").Override.MaxRunning)
	require.EqualValues(t, 5, r.keyStats("new").Override.MaxRunning)

	r.do(command.OpWant, &command.Want{Queue: "q", N: 1})
	require.Equal(t, "ready", r.state(id))
	r.pass(time.Hour)
	require.Equal(t, "running", r.state(id))
}

func TestAKeysDeadTasksCountAgainstItsCapAndCanStillBeRedriven(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.KeyLimits)
	r.limitKeys(command.PerKeySettings{MaxReady: 3})
	for range 3 {
		r.ran("q", command.TaskSpec{FairKey: "a"}, command.EndDead)
	}
	more := &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{FairKey: "b"}, {FairKey: "a"}}}
	res := r.do(command.OpSubmit, more)
	require.Equal(t, command.Full, res.Code)
	require.Contains(t, string(res.Body), `fair key "a" that are not started; its dead tasks count too`)
	require.True(t, r.keyStats("a").Full)

	r.do(command.OpPutCron, storedEveryTenSeconds("s", command.RunOnce, command.TaskSpec{FairKey: "a"}))
	r.pass(time.Minute)
	r.do(command.OpTickCrons, new(timing.Batch(r.m.DueCrons(r.wall, 1), time.Unix(0, r.wall))))
	require.Zero(t, r.keyStats("a").Unstarted, "a tick is refused too")
	require.Zero(t, r.keyStats("b").Unstarted)

	r.do(command.OpBounds, &command.Bounds{Dead: 100})
	require.Equal(t, command.OK, r.do(command.OpSubmit, more).Code, "with a limit of their own, they do not count")
	require.Equal(t, command.SweepAnswer{Done: 2, KeyFull: 1}, r.redrive("q"))
}

func TestALimitDropsTheFinishedTasksOfTheLargestHolder(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		limit command.Bounds
		how   command.TaskEnd
	}{
		"dead tasks":   {command.Bounds{Dead: 4}, command.EndDead},
		"dead bytes":   {command.Bounds{AllDead: 1500}, command.EndDead},
		"results":      {command.Bounds{Finished: 4}, command.EndDone},
		"result bytes": {command.Bounds{AllKept: 1200}, command.EndDone},
	} {
		for _, keys := range [][2]string{{"quiet", "noisy"}, {"", "noisy"}, {"quiet", ""}} {
			for _, v := range []uint64{version.KeyLimits - 1, version.KeyLimits} {
				r := newTimedRig(t, v)
				r.do(command.OpBounds, &c.limit)
				quiet := r.ran("q", command.TaskSpec{FairKey: keys[0]}, c.how)
				var noisy []command.TaskID
				for range 6 {
					noisy = append(noisy, r.ran("q", command.TaskSpec{FairKey: keys[1]}, c.how))
				}

				forgotten := []bool{r.state(quiet) == "forgotten", r.state(noisy[0]) == "forgotten", r.state(noisy[5]) == "forgotten"}
				require.Equal(t, []bool{v < version.KeyLimits, true, false}, forgotten, "%s, %q, version %d", name, keys, v)
			}
		}
	}
}

func TestAmongSmallHoldersTheOldestResultGoes(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.KeyLimits)
	r.do(command.OpBounds, &command.Bounds{Finished: 20})
	var ids []command.TaskID
	for i := range 21 {
		ids = append(ids, r.ran("q", command.TaskSpec{FairKey: fmt.Sprint(min(i, 19))}, command.EndDone))
	}
	require.Equal(t, []string{"forgotten", "done", "done"}, r.states(ids[0], ids[19], ids[20]))
}

func TestNoTaskOfAKeyStartsBetweenThePartsOfItsDeletion(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.KeyLimits)
	r.do(command.OpBounds, &command.Bounds{Slice: 1})
	var ids []command.TaskID
	for range 6 {
		ids = append(ids, r.submit("q", command.TaskSpec{FairKey: "a", OrderKey: "o", Delay: second}))
	}
	r.do(command.OpWant, &command.Want{Queue: "q", N: 10})

	var a command.KeyDeletion
	part := func() {
		res := r.controlKey("a", command.ControlKey{Action: command.KeyActionDelete, UpTo: a.UpTo})
		require.NoError(t, command.Decode(res.Body, &a))
	}
	part()
	require.True(t, a.Left)
	later := r.submitKeyed("a", 1)[0]
	r.pass(2 * time.Second)
	require.Zero(t, r.stats("q").Running)

	for a.Left {
		part()
	}
	require.Equal(t, []string{"forgotten", "forgotten", "running"}, r.states(ids[0], ids[5], later))
}

func TestAnAbandonedDeletionLetsTheRestOfTheKeyRun(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.KeyLimits)
	r.do(command.OpBounds, &command.Bounds{Slice: 1})
	r.submitKeyed("a", 3)
	r.controlKey("a", command.ControlKey{Action: command.KeyActionDelete})
	r.do(command.OpWant, &command.Want{Queue: "q", N: 10})
	r.pass(time.Minute)
	require.EqualValues(t, 1, r.stats("q").Running)
}

func TestAFullClusterPausesResumesAndDeletesAKnownKey(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.KeyLimits)
	r.submit("q", command.TaskSpec{FairKey: "a", Payload: make([]byte, 1<<20)})
	r.do(command.OpBounds, &command.Bounds{Memory: 1 << 20})
	unknown := &command.ControlKey{Queue: "q", Key: "b", Action: command.KeyActionPause, For: second}
	require.Equal(t, command.Full, r.do(command.OpControlKey, unknown).Code)

	r.pauseKey("a", time.Hour)
	r.controlKey("a", command.ControlKey{Action: command.KeyActionResume})
	r.controlKey("a", command.ControlKey{Action: command.KeyActionDelete})
	require.Equal(t, command.OK, r.do(command.OpControlKey, unknown).Code)
}

func TestTheListOfKeysHasTheLargestFirst(t *testing.T) {
	t.Parallel()
	r := newTimedRig(t, version.KeyLimits)
	r.ran("q", command.TaskSpec{FairKey: "only a result"}, command.EndDone)
	r.pauseKey("only a pause", time.Hour)
	var specs []command.TaskSpec
	for i := range 150 {
		specs = append(specs, command.TaskSpec{FairKey: fmt.Sprintf("%03d", min(i, 139))})
	}
	r.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: specs})

	var list command.FairKeyList
	require.NoError(t, command.Decode(r.m.Query(&command.Query{Kind: command.QueryFairKeys, Name: "q"}).Body, &list))
	require.EqualValues(t, 141, list.Total)
	require.Len(t, list.Keys, command.MaxListedKeys)
	require.Equal(t, []string{"139", "000", "098"}, []string{list.Keys[0].Key, list.Keys[1].Key, list.Keys[99].Key})
}
