package machine

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// TestAnyUseOfAQueueKeepsItsInvariants drives two queues with all that its users may ask
// for at once: labels, dependencies, a pace, pauses, schedules, sweeps, checkpoints. The
// invariants hold after each command, also of the state that a snapshot brings back.
func TestAnyUseOfAQueueKeepsItsInvariants(t *testing.T) {
	testsize.Large(t)
	rapid.Check(t, func(t *rapid.T) {
		u := &user{m: drawMachine(t)}
		u.open(t)
		u.submit(t)
		t.Repeat(map[string]func(*rapid.T){
			"open": u.open, "submit": u.submit, "submit more": u.submit, "want": u.want, "want more": u.want,
			"end": u.end, "end more": u.end, "end yet more": u.end, "sweep": u.sweep, "set": u.set, "tick": u.tick,
			"pause": func(t *rapid.T) {
				u.send(t, command.OpPause, &command.Pause{Queue: queueOf(t), Paused: rapid.Bool().Draw(t, "paused")})
			},
			"cancel": func(t *rapid.T) { u.send(t, command.OpCancelTask, &command.CancelTask{ID: u.task(t)}) },
			"close":  func(t *rapid.T) { u.send(t, command.OpCloseSession, &command.CloseSession{}) },
			"expire": func(t *rapid.T) {
				u.apply(t, command.Cmd{Op: command.OpExpire, Body: command.Encode(&command.Expire{Limit: 2})})
			},
			"time": func(t *rapid.T) {
				u.clock += uint64(rapid.SampledFrom([]int{1, 5, 30, 60}).Draw(t, "ns"))
				u.apply(t, command.Cmd{Op: command.OpTick})
			},
			"restore": func(t *rapid.T) {
				m := New()
				require.NoError(t, m.Restore(u.m.Encode()))
				require.Equal(t, u.m.Digest(), m.Digest())
				u.m = m
			},
			"": func(t *rapid.T) { require.NoError(t, u.m.Check()) },
		})
	})
}

func queueOf(t *rapid.T) string { return rapid.SampledFrom([]string{"q", "q", "r"}).Draw(t, "queue") }

type user struct {
	m        *Machine
	clock    uint64
	sessions []command.SessionID
	seq      uint64
}

func (u *user) apply(t *rapid.T, c command.Cmd) command.Result {
	out, err := applyUnderView(t, u.m, u.m.applied+1, 1, command.AppendEntry(nil, command.Stamp{Clock: u.clock, Wall: int64(u.clock)}, [][]byte{command.Encode(&c)}))
	require.NoError(t, err)
	return out.Answers[0].Result
}

func (u *user) send(t *rapid.T, op command.Op, body command.Message) command.Result {
	u.seq++
	c := command.Cmd{Session: rapid.SampledFrom(u.sessions).Draw(t, "session"), Seq: u.seq, Floor: u.seq, Op: op, Body: command.Encode(body)}
	if op.Timed() {
		c.Waited = rapid.SampledFrom([]uint64{0, 0, 5, 30}).Draw(t, "waited")
	}
	return u.apply(t, c)
}

func (u *user) open(t *rapid.T) {
	u.sessions = slices.DeleteFunc(u.sessions, func(id command.SessionID) bool { return u.m.sessions.open(id) == nil })
	if len(u.sessions) > 4 {
		t.Skip("enough")
	}
	u.seq++
	r := u.apply(t, command.Cmd{Op: command.OpOpenSession, Body: command.Encode(&command.OpenSession{TTL: 40, Node: "n", Boot: 1, Nonce: u.seq})})
	u.sessions = append(u.sessions, command.SessionID(r.N))
}

// task draws the ID of a task, mostly one that is there, and sometimes any that was ever minted.
func (u *user) task(t *rapid.T) command.TaskID {
	ids := []command.TaskID{command.TaskID(rapid.Uint64Range(1, u.m.IDs).Draw(t, "stale"))}
	for _, x := range listTasks(t, u.m) {
		ids = append(ids, x.ID)
	}
	return rapid.SampledFrom(ids).Draw(t, "task")
}

func (u *user) specs(t *rapid.T) (all []command.TaskSpec) {
	for range rapid.IntRange(1, 3).Draw(t, "tasks") {
		s := command.TaskSpec{
			Payload: []byte("p"), Priority: uint8(rapid.IntRange(0, 2).Draw(t, "priority")), Delay: uint64(rapid.SampledFrom([]int{0, 0, 7}).Draw(t, "delay")),
			Deadline: uint64(rapid.SampledFrom([]int{0, 0, 0, 20}).Draw(t, "deadline")), OrderKey: rapid.SampledFrom([]string{"", "", "a", "b"}).Draw(t, "order"),
			Unique: rapid.SampledFrom([]string{"", "", "u"}).Draw(t, "unique"), Window: uint64(rapid.SampledFrom([]int{0, 9}).Draw(t, "window")),
			Needs: rapid.SampledFrom([][]string{nil, nil, {"x"}, {"x", "y"}}).Draw(t, "needs"), Soft: rapid.Bool().Draw(t, "soft"),
		}
		for range rapid.IntRange(0, 2).Draw(t, "after") {
			if id := u.task(t); u.m.QueueOf(id) != "" || rapid.IntRange(0, 3).Draw(t, "forgotten") == 3 {
				s.After = append(s.After, id)
			}
		}
		if s.Unique != "" && rapid.Bool().Draw(t, "debounce") {
			s.Replace, s.Window, s.After = true, 0, nil
		}
		all = append(all, s)
	}
	return all
}

func (u *user) submit(t *rapid.T) {
	u.send(t, command.OpSubmit, &command.Submit{Queue: queueOf(t), Tasks: u.specs(t)})
}

func (u *user) want(t *rapid.T) {
	labels := rapid.SampledFrom([][]string{nil, {"x"}, {"x", "y"}}).Draw(t, "labels")
	u.send(t, command.OpWant, &command.Want{Queue: queueOf(t), N: uint64(rapid.IntRange(0, 4).Draw(t, "n")), Labels: labels})
}

// end ends an attempt as its worker would.
func (u *user) end(t *rapid.T) {
	running := listClaims(t, u.m)
	if len(running) == 0 {
		t.Skip("nothing runs")
	}
	w := rapid.SampledFrom(running).Draw(t, "worker")
	x := rapid.SampledFrom(w.Tasks).Draw(t, "running")
	e := command.End{ID: x.ID, Claim: x.Claim, How: command.TaskEnd(rapid.IntRange(1, 6).Draw(t, "how")), Delay: uint64(rapid.IntRange(0, 3).Draw(t, "delay"))}
	e.Checkpoint = make([]byte, rapid.IntRange(0, 3).Draw(t, "checkpoint"))
	u.seq++
	r := u.apply(t, command.Cmd{Session: w.session, Seq: u.seq, Floor: u.seq, Op: command.OpFinish, Body: command.Encode(&command.Finish{Queue: w.Queue, Ends: []command.End{e}})})
	require.Equal(t, command.OK, r.Code)
}

func (u *user) sweep(t *rapid.T) {
	u.send(t, command.OpSweep, &command.Sweep{
		Queue: queueOf(t), Purge: rapid.Bool().Draw(t, "purge"), Limit: uint64(rapid.IntRange(0, 3).Draw(t, "limit")), From: u.task(t),
		Filter: command.TaskFilter{States: rapid.Uint64Range(0, 1<<command.NumStates-1).Draw(t, "states"), OrderKey: rapid.SampledFrom([]string{"", "", "a"}).Draw(t, "order")},
	})
}

func (u *user) set(t *rapid.T) {
	u.send(t, command.OpQueue, &command.QueueSettings{
		Queue: queueOf(t), MaxReady: uint64(rapid.IntRange(0, 30).Draw(t, "ready")), MaxRunning: uint64(rapid.IntRange(0, 4).Draw(t, "running")), MaxCrashes: 2,
		Every: uint64(rapid.SampledFrom([]int{0, 0, 5}).Draw(t, "every")), Burst: uint64(rapid.IntRange(0, 3).Draw(t, "burst")), Retention: 25,
	})
}

func (u *user) tick(t *rapid.T) {
	c := &command.Cron{New: true, Queue: queueOf(t), Name: rapid.SampledFrom([]string{"c", "d"}).Draw(t, "name"), Remove: rapid.IntRange(0, 5).Draw(t, "remove") == 0}
	if !c.Remove && u.clock > 0 && rapid.IntRange(0, 2).Draw(t, "register") != 0 {
		c.Ticks, c.Tasks = []uint64{u.clock}, u.specs(t)[:1]
	}
	u.send(t, command.OpCron, c)
}
