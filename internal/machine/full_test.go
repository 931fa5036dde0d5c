package machine

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// count counts by hand, so that its answer stays in the window.
func (b *rig) count(who int, seq uint64) command.Result {
	r, _ := b.do(command.Cmd{Session: b.ids[who], Seq: seq, Op: command.OpAdd}, &command.Add{Name: "n", Delta: 1})
	return r
}

// The answers of all sessions together have a bound: a session that acknowledges
// nothing takes it from the others, and its end, or an acknowledgement, gives it back.
func TestTheAnswersOfAllSessionsHaveABound(t *testing.T) {
	b := newRig(t, 3)
	b.m.bound(&apply{}, &command.Bounds{AllAnswers: 3 * answerRoom})
	for seq := uint64(1); seq <= 3; seq++ {
		require.Equal(t, command.OK, b.count(0, seq).Code)
	}
	refused := command.Result{Code: command.WindowFull, N: 3 * answerRoom, Body: []byte("bytes of answers of all sessions are not acknowledged")}
	require.Equal(t, refused, b.count(1, 1))
	require.Equal(t, uint64(3), b.m.counters.values["n"], "nothing has happened")
	r, _ := b.do(command.Cmd{Session: b.ids[0], Seq: 4, Floor: 4, Op: command.OpAdd}, &command.Add{Name: "n", Delta: 1})
	require.Equal(t, command.OK, r.Code)
	require.Equal(t, command.Stale, b.count(1, 1).Code, "what was refused is not let in later")
	require.Equal(t, command.OK, b.count(1, 2).Code)
	require.Equal(t, command.OK, b.count(1, 3).Code)
	require.Equal(t, command.WindowFull, b.count(2, 1).Code)
	copied := New()
	require.NoError(t, copied.Restore(b.m.Encode()))
	require.Equal(t, b.m.sessions.answers, copied.sessions.answers)
	b.do(command.Cmd{Session: b.ids[1], Seq: 4, Op: command.OpCloseSession}, &command.CloseSession{})
	require.Equal(t, command.OK, b.count(2, 2).Code)
}

// Where every answer is one too many, all that ends something is carried out.
func TestAFullTableOfAnswersLetsEndsThrough(t *testing.T) {
	b := newRig(t, 2)
	do := func(seq uint64, op command.Op, body command.Message) (r command.Result) {
		r, _ = b.do(command.Cmd{Session: b.ids[0], Seq: seq, Op: op}, body)
		return r
	}
	b.acquire(0, 1, "x")
	b.acquire(1, 1, "y")
	b.acquire(0, 2, "y")
	do(3, command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "k"}}})
	do(4, command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{Payload: []byte("p")}, {Payload: []byte("p")}}})
	do(5, command.OpWant, &command.Want{Queue: "q", N: 1})
	b.m.bound(&apply{}, &command.Bounds{AllAnswers: b.m.sessions.answers})
	drop := command.Txn{Ops: []command.KeyOp{{Kind: command.KeyDelete, Key: "k"}}}
	for seq, one := range []struct {
		op   command.Op
		body command.Message
		want command.Code
	}{
		{command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyDelete, Key: "k", WantOld: true}}}, command.WindowFull},
		{command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyDelete, Key: "k"}, {Kind: command.KeyPut, Key: "l"}}}, command.WindowFull},
		{command.OpSubmit, &command.Submit{Queue: "q"}, command.WindowFull},
		{command.OpTxn, &drop, command.OK},
		{command.OpFinish, &command.Finish{Queue: "q", Ends: []command.End{{ID: 3, Claim: 1, How: command.EndDone}}}, command.OK},
		{command.OpCancelTask, &command.CancelTask{ID: 4}, command.OK},
		{command.OpCancelWait, &command.CancelWait{Space: command.SpaceLock, Name: "y", Target: 2}, command.Cancelled},
		{command.OpRelease, &command.Release{Space: command.SpaceLock, Name: "x", Target: 1, Token: 1}, command.OK},
	} {
		require.Equal(t, one.want, do(uint64(10+seq), one.op, one.body).Code, "command %d", 10+seq)
	}
	require.False(t, b.m.keys.find("k").Found)
	b.m.bound(&apply{}, &command.Bounds{AllAnswers: 1 << 20})
	do(30, command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "k"}}})
	b.m.bound(&apply{}, &command.Bounds{AllAnswers: b.m.sessions.answers})
	require.Equal(t, command.OK, do(13, command.OpTxn, &drop).Code)
	require.True(t, b.m.keys.find("k").Found, "a copy of a delete does not happen twice (L4)")
	var a command.KeepAliveAnswer
	r, _ := b.do(command.Cmd{Op: command.OpKeepAlive}, &command.KeepAlive{Sessions: b.ids})
	require.NoError(t, command.Decode(r.Body, &a))
	require.True(t, a.States[0].Open && a.States[1].Open)
	require.Equal(t, command.OK, do(31, command.OpCloseSession, &command.CloseSession{}).Code)
}

// Every bound is in a snapshot, and a snapshot that does not know one keeps its default.
func TestBoundsOutliveASnapshot(t *testing.T) {
	m := New()
	m.migrate(version.Newest, 0, 0)
	var set command.Bounds
	for i, v := range boundFields(&set) {
		*v = uint64(1000 + i)
	}
	m.bound(&apply{}, &set)
	copied := New()
	require.NoError(t, copied.Restore(m.Encode()))
	require.Equal(t, set, copied.limit)

	older := New()
	older.limit.SnapshotFields(&codec.Coder{Reading: true})
	require.Equal(t, defaultBounds, older.limit)
}

// Losses that nobody takes back are forgotten from the oldest on, and stay with their tasks.
func TestBlamesHaveABound(t *testing.T) {
	d := newDesk(t)
	d.m.bound(&apply{}, &command.Bounds{Blames: 2})
	d.do(command.OpQueue, &command.QueueSettings{Queue: "q", MaxCrashes: 9})
	d.do(command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{Payload: []byte("p")}}})
	for i := range 4 {
		d.add(command.Cmd{Op: command.OpOpenSession}, &command.OpenSession{TTL: second, Node: fmt.Sprint("worker ", i)})
		s := command.SessionID(d.apply(d.entry()).Answers[0].Result.N)
		d.add(command.Cmd{Session: s, Seq: 1, Op: command.OpWant}, &command.Want{Queue: "q", N: 1})
		d.apply(d.entry())
		d.clock += 2 * second
		d.add(command.Cmd{Op: command.OpExpire}, &command.Expire{Limit: 1})
		d.apply(d.entry())
		require.NoError(t, d.m.Check())
	}
	require.EqualValues(t, 2, d.m.used().Blames)
	require.EqualValues(t, 4, listTasks(t, d.m)[0].Crashes, "it was alone each time")
	for i, crashes := range []uint64{4, 4, 3, 2} { // only the last two losses can be taken back
		d.add(command.Cmd{Op: command.OpOpenSession}, &command.OpenSession{TTL: second, Node: fmt.Sprint("worker ", i)})
		d.apply(d.entry())
		require.Equal(t, crashes, listTasks(t, d.m)[0].Crashes)
	}
}
