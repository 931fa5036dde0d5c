package machine

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
)

// timedRig is a machine with one session whose cluster clock and wall clock move separately. Every
// entry is also applied to a copy restored from a snapshot.
type timedRig struct {
	t         *testing.T
	m         *Machine
	clock     uint64
	wall      int64
	term, seq uint64
	session   command.SessionID
	last      command.Outcome
	needs     []string // of the last task that was submitted
}

func newTimedRig(t *testing.T, v uint64) *timedRig {
	r := &timedRig{t: t, m: New(), clock: second, wall: 1_800_000_000 * second, term: 1}
	r.apply(command.Cmd{Op: command.OpVersion}, &command.SetVersion{To: v})
	r.session = command.SessionID(r.apply(command.Cmd{Op: command.OpOpenSession}, &command.OpenSession{TTL: 1000 * 3600 * second, Node: "n"}).N)
	return r
}

func (r *timedRig) apply(c command.Cmd, body command.Message) command.Result {
	r.t.Helper()
	twin := New()
	require.NoError(r.t, twin.Restore(r.m.Encode()))
	c.Body = command.Encode(body)
	entry := command.AppendEntry(nil, command.Stamp{Clock: r.clock, Wall: r.wall}, [][]byte{c.Encode()})
	for _, m := range []*Machine{twin, r.m} {
		var err error
		r.last, err = applyUnderView(r.t, m, m.applied+1, r.term, entry)
		require.NoError(r.t, err)
	}
	require.NoError(r.t, r.m.Check())
	require.Equal(r.t, twin.Digest(), r.m.Digest())
	return r.last.Answers[0].Result
}

func (r *timedRig) do(op command.Op, body command.Message) command.Result {
	return r.doAfter(0, op, body)
}

func (r *timedRig) doAfter(waited time.Duration, op command.Op, body command.Message) command.Result {
	r.seq++
	return r.apply(command.Cmd{Session: r.session, Seq: r.seq, Floor: r.seq, Op: op, Waited: uint64(waited)}, body)
}

// pass lets time pass under a leader.
func (r *timedRig) pass(d time.Duration) {
	r.clock, r.wall = r.clock+uint64(d), r.wall+int64(d)
	r.apply(command.Cmd{Op: command.OpKeepAlive}, &command.KeepAlive{Sessions: []command.SessionID{r.session}})
}

// elect begins a term whose wall clock is d ahead: after an outage, or because it is wrong.
func (r *timedRig) elect(d time.Duration) {
	r.term, r.wall = r.term+1, r.wall+int64(d)
	r.pass(0)
}

func (r *timedRig) submit(queue string, spec command.TaskSpec) command.TaskID {
	r.t.Helper()
	var a command.SubmitAnswer
	r.needs = spec.Needs
	res := r.do(command.OpSubmit, &command.Submit{Queue: queue, Tasks: []command.TaskSpec{spec}})
	require.Equal(r.t, command.OK, res.Code, "%s", res.Body)
	require.NoError(r.t, command.Decode(res.Body, &a))
	return a.IDs[0]
}

// finish runs one attempt of a task that is first in its queue.
func (r *timedRig) finish(id command.TaskID, e command.End) {
	r.t.Helper()
	queue := r.m.QueueOf(id)
	r.do(command.OpWant, &command.Want{Queue: queue, N: 1, Labels: r.needs})
	require.Equal(r.t, "running", r.state(id))
	e.ID, e.Claim = id, taskOf(r.t, r.m, id).Claim
	r.do(command.OpFinish, &command.Finish{Queue: queue, Ends: []command.End{e}})
}

// ran submits a task and ends it.
func (r *timedRig) ran(queue string, spec command.TaskSpec, how command.TaskEnd) command.TaskID {
	r.t.Helper()
	id := r.submit(queue, spec)
	r.finish(id, command.End{How: how})
	return id
}

func (r *timedRig) state(id command.TaskID) string {
	if r.m.QueueOf(id) != "" {
		return taskOf(r.t, r.m, id).State
	}
	return "forgotten"
}

func (r *timedRig) stats(queue string) (s command.QueueStats) {
	require.NoError(r.t, command.Decode(r.m.Query(&command.Query{Kind: command.QueryStats, Name: queue}).Body, &s))
	return s
}

func (r *timedRig) restore(from *timedRig) {
	backup, err := Backup(from.m.Encode())
	require.NoError(r.t, err)
	for p := range Pieces(backup) {
		require.Equal(r.t, command.OK, r.do(command.OpRestore, p).Code)
	}
}

// hourTimers start something that takes an hour, and return whether it has happened.
var hourTimers = map[string]func(r *timedRig) func() bool{
	"delay": func(r *timedRig) func() bool {
		id := r.submit("q", command.TaskSpec{Delay: uint64(time.Hour)})
		return func() bool { return r.state(id) == "ready" }
	},
	"deadline": func(r *timedRig) func() bool {
		id := r.submit("q", command.TaskSpec{Deadline: uint64(time.Hour)})
		return func() bool { return r.state(id) == "dead" }
	},
	"window": func(r *timedRig) func() bool {
		r.submit("q", command.TaskSpec{Unique: "k", Window: uint64(time.Hour)})
		return func() bool { return r.m.used().Uniques == 0 }
	},
	"retry": func(r *timedRig) func() bool {
		id := r.submit("q", command.TaskSpec{})
		r.finish(id, command.End{How: command.EndRetry, Delay: uint64(time.Hour)})
		return func() bool { return r.state(id) == "ready" }
	},
	"snooze": func(r *timedRig) func() bool {
		id := r.submit("q", command.TaskSpec{})
		r.finish(id, command.End{How: command.EndRelease, Delay: uint64(time.Hour)})
		return func() bool { return r.state(id) == "ready" }
	},
	"retention": func(r *timedRig) func() bool {
		id := r.ran("q", command.TaskSpec{}, command.EndDone)
		return func() bool { return r.state(id) == "forgotten" }
	},
}

func TestTaskTimesFollowTheWallClock(t *testing.T) {
	testsize.Medium(t)
	const before, gap = 10 * time.Minute, 30 * time.Minute
	// elsewhere moves the state to a new cluster through a backup, gap later.
	elsewhere := func(r *timedRig) {
		to := newTimedRig(r.t, version.Second)
		to.elect(time.Duration(r.wall-to.wall) + gap)
		to.restore(r)
		*r = *to
	}
	for event, c := range map[string]struct {
		version uint64
		happen  func(r *timedRig)
		counts  time.Duration
	}{
		"outage":              {2, func(r *timedRig) { r.elect(gap) }, gap},
		"outage at version 1": {1, func(r *timedRig) { r.elect(gap) }, 0},
		"outage after upgrade": {1, func(r *timedRig) {
			r.apply(command.Cmd{Op: command.OpVersion}, &command.SetVersion{To: version.Second})
			r.elect(gap)
		}, gap},
		"backup":               {2, elsewhere, gap},
		"backup of version 1":  {1, elsewhere, 0},
		"leader a year behind": {2, func(r *timedRig) { r.elect(-365 * 24 * time.Hour) }, 0},
		"leaders in turn behind and right": {2, func(r *timedRig) {
			for range 3 {
				r.elect(-gap)
				r.elect(gap)
			}
		}, 0},
	} {
		for timer, start := range hourTimers {
			t.Run(event+"/"+timer, func(t *testing.T) {
				r := newTimedRig(t, c.version)
				happened := start(r)
				r.pass(before)
				c.happen(r)
				left := time.Hour - before - c.counts
				due, some := r.m.NextDue()
				require.True(t, some)
				require.Equal(t, r.clock+uint64(left), due, "when the leader ticks")
				r.pass(left - 1)
				require.False(t, happened())
				r.pass(1)
				require.True(t, happened())
			})
		}
	}
}

func TestNoTaskStartsWhoseDeadlinePassedDuringAnOutage(t *testing.T) {
	r := newTimedRig(t, version.Second)
	r.do(command.OpWant, &command.Want{Queue: "q", N: 1})
	id := r.submit("q", command.TaskSpec{Delay: second, Deadline: 60 * second})
	r.elect(time.Hour)
	require.Equal(t, "dead", r.state(id))
	require.Zero(t, taskOf(t, r.m, id).Claim)
}

func TestTheWaitOfACommandCountsTowardsDelaysAndDeadlines(t *testing.T) {
	r := newTimedRig(t, version.Second)
	r.do(command.OpWant, &command.Want{Queue: "q", N: 9})
	var a command.SubmitAnswer
	tasks := []command.TaskSpec{{Delay: 30 * second}, {Delay: 70 * second}, {Deadline: 30 * second}, {Deadline: 70 * second}}
	require.NoError(t, command.Decode(r.doAfter(time.Minute, command.OpSubmit, &command.Submit{Queue: "q", Tasks: tasks}).Body, &a))
	for i, want := range []string{"running", "scheduled", "dead", "running"} {
		require.Equal(t, want, r.state(a.IDs[i]), "task %d", i)
	}
	r.pass(10 * time.Second)
	require.Equal(t, "running", r.state(a.IDs[1]))
	require.Equal(t, "dead", r.state(r.submit("q", command.TaskSpec{Deadline: command.DeadlinePassed})))
}

func TestPendingTimesRecoverWhenAClockThatLeaptIsCorrected(t *testing.T) {
	for _, timer := range []string{"delay", "deadline", "window"} {
		t.Run(timer, func(t *testing.T) {
			r := newTimedRig(t, version.Second)
			happened := hourTimers[timer](r)
			r.elect(30 * time.Minute)
			meanwhile := r.submit("other", command.TaskSpec{Delay: uint64(20 * time.Minute)})
			r.pass(10 * time.Minute)
			r.elect(-30 * time.Minute)
			require.Zero(t, r.m.wallClock().Behind)
			r.pass(10 * time.Minute)
			require.Equal(t, "ready", r.state(meanwhile))
			r.pass(40*time.Minute - 1)
			require.False(t, happened())
			r.pass(1)
			require.True(t, happened())
		})
	}
}

// Two readings of the next attempt can therefore differ by as much as wallSlack, which package upgradetest allows for.
func TestALaggingStampMovesOnlyTheReportedNextAttempt(t *testing.T) {
	for _, lag := range []int64{2230 * int64(time.Millisecond), wallSlack} {
		r := newTimedRig(t, version.Newest)
		id, due := r.submit("q", command.TaskSpec{Delay: uint64(time.Hour)}), r.wall+int64(time.Hour)
		require.Equal(t, due, taskOf(t, r.m, id).Details.Next)

		r.wall -= lag
		r.pass(time.Minute)
		require.Equal(t, due-lag, taskOf(t, r.m, id).Details.Next)

		r.wall += lag
		r.pass(59*time.Minute - 1)
		require.Equal(t, due, taskOf(t, r.m, id).Details.Next)
		require.Equal(t, "scheduled", r.state(id))
		r.pass(1)
		require.Equal(t, "ready", r.state(id))
	}
}

// Each use comes after the stored time and before the corrected one.
func TestEveryUseOfAPendingTimeSeesTheCorrections(t *testing.T) {
	const hour = uint64(time.Hour)
	r := newTimedRig(t, version.Second)
	first := r.submit("lane", command.TaskSpec{OrderKey: "k"})
	behind := r.submit("lane", command.TaskSpec{OrderKey: "k", Delay: hour})
	runs := r.submit("runs", command.TaskSpec{Deadline: hour})
	r.do(command.OpWant, &command.Want{Queue: "runs", N: 1})
	letter := r.ran("dead", command.TaskSpec{Unique: "k", Window: hour}, command.EndDead)
	for range 2 {
		r.elect(20 * time.Minute)
		r.elect(-20 * time.Minute)
	}
	r.pass(30 * time.Minute)

	x := listClaims(t, r.m)[0].Tasks[0]
	require.Equal(t, r.m.now()+hour/2, x.Deadline)
	r.do(command.OpFinish, &command.Finish{Queue: "runs", Ends: []command.End{{ID: runs, Claim: x.Claim, How: command.EndRetry, Delay: hour / 4}}})
	require.Equal(t, "scheduled", r.state(runs))
	r.finish(first, command.End{How: command.EndDone})
	require.Equal(t, "scheduled", r.state(behind))
	require.Equal(t, r.wall+int64(hour/2), taskOf(t, r.m, behind).Details.Next)
	r.redrive("dead", letter)

	restored := newTimedRig(t, version.Second)
	restored.wall = r.wall
	restored.restore(r)
	for _, r := range []*timedRig{r, restored} {
		r.pass(30*time.Minute - 1)
		require.Equal(t, [2]string{"ready", "scheduled"}, [2]string{r.state(runs), r.state(behind)})
		require.EqualValues(t, 1, r.m.used().Uniques)
		r.pass(1)
		require.Equal(t, [2]string{"dead", "ready"}, [2]string{r.state(runs), r.state(behind)})
		require.Zero(t, r.m.used().Uniques)
	}
}

func TestTheLastCorrectionThatARecordCanCountIsAppliedAndTheNextIsNot(t *testing.T) {
	testsize.Large(t)
	r := newTimedRig(t, version.Second)
	for range math.MaxUint16 - 1 {
		r.m.tasks.CorrectClock(0, 0, 0) // it covers no task
	}
	id := r.submit("q", command.TaskSpec{Delay: uint64(time.Hour)})
	r.elect(20 * time.Minute)
	r.elect(-20 * time.Minute)
	r.elect(10 * time.Minute)
	r.elect(-10 * time.Minute)

	r.pass(50*time.Minute - 1)
	require.Equal(t, "scheduled", r.state(id))
	r.pass(1)
	require.Equal(t, "ready", r.state(id))
}

func TestAClockThatStaysBehindIsReportedAndThenAccepted(t *testing.T) {
	r := newTimedRig(t, version.Second)
	r.elect(time.Minute)
	require.Zero(t, r.last.WallJump, "an outage")
	r.wall += 20 * second
	r.pass(0)
	require.EqualValues(t, uint64(20*second), r.last.WallJump)
	r.elect(-24 * time.Hour)
	require.EqualValues(t, -24*time.Hour, r.last.WallJump)
	r.pass(time.Minute)
	require.Zero(t, r.last.WallJump)
	require.Equal(t, command.WallClock{Time: r.wall, Behind: uint64(24 * time.Hour), Jumps: 2}, r.m.wallClock())

	r.pass(time.Hour)
	require.Zero(t, r.m.wallClock().Behind)
	happened := hourTimers["delay"](r)
	r.elect(time.Hour)
	require.True(t, happened(), "outages count again")
}

func TestNoWallClockEndsALeaseOrLeavesATickDue(t *testing.T) {
	testsize.Large(t)
	rnd := rand.New(rand.NewPCG(1, 2))
	for range 10 {
		r := newTimedRig(t, version.Second)
		r.do(command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "k", TTL: uint64(time.Hour)}}})
		r.do(command.OpWant, &command.Want{Queue: "held", N: 1})
		held := r.submit("held", command.TaskSpec{})
		for range 40 {
			span := func() uint64 { return rnd.Uint64() >> rnd.IntN(64) }
			r.submit("q", command.TaskSpec{Delay: span(), Deadline: span(), Unique: string(rune('a' + rnd.IntN(26))), Window: span()})
			was := r.m.now()
			r.wall = []int64{math.MinInt64, math.MaxInt64, 0, int64(rnd.Uint64()), r.wall + int64(span()>>20), r.wall - int64(span()>>20)}[rnd.IntN(6)]
			r.term += rnd.Uint64N(2)
			r.clock += second
			r.apply(command.Cmd{Op: command.OpExpire}, &command.Expire{Limit: 9})
			require.Greater(t, r.m.now(), was, "real time must not stop")
			due, _ := r.m.NextDue()
			require.Greater(t, due, r.clock, "the leader would tick again at once")
		}
		require.Equal(t, "running", r.state(held))
		require.Equal(t, command.OK, r.m.Query(&command.Query{Kind: command.QueryKey, Name: "k"}).Code)
	}
}

func TestTheAgeOfAReadyTaskCountsFromWhenItBecameReady(t *testing.T) {
	const hour = uint64(time.Hour)
	for name, wait := range map[string]func(r *timedRig){
		"submit": func(r *timedRig) { r.pass(time.Hour); r.submit("q", command.TaskSpec{}) },
		"delay":  func(r *timedRig) { r.submit("q", command.TaskSpec{Delay: hour}); r.pass(time.Hour) },
		"retry": func(r *timedRig) {
			r.finish(r.submit("q", command.TaskSpec{}), command.End{How: command.EndRetry, Delay: hour})
			r.pass(time.Hour)
		},
		"retry at once": func(r *timedRig) {
			id := r.submit("q", command.TaskSpec{})
			r.pass(time.Hour)
			r.finish(id, command.End{How: command.EndRetry})
		},
		"dependency": func(r *timedRig) {
			id := r.submit("other", command.TaskSpec{})
			r.submit("q", command.TaskSpec{After: []command.TaskID{id}})
			r.pass(time.Hour)
			r.finish(id, command.End{How: command.EndDone})
		},
		"order key": func(r *timedRig) {
			id := r.submit("q", command.TaskSpec{OrderKey: "k"})
			r.submit("q", command.TaskSpec{OrderKey: "k"})
			r.pass(time.Hour)
			r.finish(id, command.End{How: command.EndDone})
		},
		"redrive": func(r *timedRig) { r.ran("q", command.TaskSpec{}, command.EndDead); r.pass(time.Hour); r.redrive("q") },
	} {
		t.Run(name, func(t *testing.T) {
			r := newTimedRig(t, version.Second)
			wait(r)
			r.pass(2 * time.Second)
			r.elect(time.Minute)
			require.EqualValues(t, uint64(62*second), r.stats("q").Oldest)
		})
	}
}
