package machine

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// rig is a machine with sessions 1 to n on which single commands are tried.
type rig struct {
	*load
	ids []command.SessionID
	seq uint64 // of bring
}

func newRig(t *testing.T, sessions int) *rig {
	l := newLoad(t)
	return &rig{load: l, ids: l.open(sessions)}
}

func (b *rig) do(c command.Cmd, body command.Message) (command.Result, []command.Event) {
	b.add(c, body)
	out := b.apply(b.entry())
	require.NoError(b.tb, b.m.Check())
	return out.Answers[0].Result, out.Events
}

func (b *rig) acquire(who int, seq uint64, name string, under ...command.HoldRef) command.Result {
	r, _ := b.do(command.Cmd{Session: b.ids[who], Seq: seq, Op: command.OpAcquire}, &command.Acquire{Space: command.SpaceLock, Name: name, Lineage: under})
	return r
}

func TestALineHasABound(t *testing.T) {
	b := newRig(t, 4)
	b.m.limit.Waiters = 2
	require.Equal(t, command.OK, b.acquire(0, 1, "x").Code)
	require.Equal(t, command.Queued, b.acquire(1, 1, "x").Code)
	require.Equal(t, command.Queued, b.acquire(2, 1, "x").Code)
	require.Equal(t, table.Full(command.NoBound, "waiters of one name", 2), b.acquire(3, 1, "x"))
	require.Equal(t, command.OK, b.acquire(3, 2, "y").Code)
}

func TestSessionsHaveABound(t *testing.T) {
	b := newRig(t, 2)
	b.m.sessions.limit.Sessions = 2
	r, _ := b.do(command.Cmd{Op: command.OpOpenSession}, &command.OpenSession{TTL: 1, Node: "late"})
	require.Equal(t, table.Full(command.NoBound, "sessions", 2), r)
	b.do(command.Cmd{Session: 1, Seq: 1, Op: command.OpCloseSession}, &command.CloseSession{})
	r, _ = b.do(command.Cmd{Op: command.OpOpenSession}, &command.OpenSession{TTL: 1, Node: "late"})
	require.Equal(t, command.OK, r.Code)
}

// What frees something is never refused for want of room (protocol 25).
func TestAFullWindowRefusesWhatTakesOnly(t *testing.T) {
	b := newRig(t, 2)
	b.m.sessions.limit.Outstanding = 3
	require.Equal(t, command.OK, b.acquire(1, 1, "z").Code)
	for seq, name := range []string{"", "x", "y", "z"} {
		if seq > 0 {
			b.acquire(0, uint64(seq), name)
		}
	}
	r := b.acquire(0, 4, "w")
	require.Equal(t, command.Result{Code: command.WindowFull, N: 3, Body: []byte("answers of the session are not acknowledged")}, r)
	r, _ = b.do(command.Cmd{Session: 1, Seq: 5, Op: command.OpRelease}, &command.Release{Space: command.SpaceLock, Name: "x", Target: 1, Token: 1})
	require.Equal(t, command.OK, r.Code)
	r, _ = b.do(command.Cmd{Session: 1, Seq: 5, Op: command.OpRelease}, &command.Release{Space: command.SpaceLock, Name: "x", Target: 1, Token: 1})
	require.Equal(t, command.NotFound, r.Code, "not remembered: its copy finds nothing left")
	r, _ = b.do(command.Cmd{Session: 1, Seq: 6, Op: command.OpCancelWait}, &command.CancelWait{Space: command.SpaceLock, Name: "z", Target: 3})
	require.Equal(t, command.Cancelled, r.Code)
	for target := uint64(100); ; target++ { // tombstones have a bound of their own
		r, _ = b.do(command.Cmd{Session: 1, Seq: target + 1000, Op: command.OpCancelWait}, &command.CancelWait{Space: command.SpaceLock, Name: "z", Target: target})
		if r.Code != command.Cancelled {
			break
		}
		require.Less(t, target, uint64(110))
	}
	require.Equal(t, command.WindowFull, r.Code)
	r, _ = b.do(command.Cmd{Session: 1, Seq: 2004, Floor: 4, Op: command.OpAcquire}, &command.Acquire{Space: command.SpaceLock, Name: "w"})
	require.Equal(t, command.WindowFull, r.Code, "three tombstones are left")
	r, _ = b.do(command.Cmd{Session: 1, Seq: 2005, Floor: 2000, Op: command.OpAcquire}, &command.Acquire{Space: command.SpaceLock, Name: "w"})
	require.Equal(t, command.OK, r.Code)
	r, _ = b.do(command.Cmd{Session: 1, Seq: 2004, Op: command.OpAcquire}, &command.Acquire{Space: command.SpaceLock, Name: "w"})
	require.Equal(t, command.Stale, r.Code, "a copy of what was refused is not let in later")
}

// A sender that acknowledges every other command leaves holes without end.
func TestHolesInAWindowHaveABound(t *testing.T) {
	var w window
	w.floor = 1
	for seq := uint64(2); seq < 1000; seq += 2 {
		w.acknowledge(0, []uint64{seq}, 10)
		require.LessOrEqual(t, len(w.done), 10)
		require.True(t, w.forgotten(seq))
	}
	require.True(t, w.forgotten(501))
	require.False(t, w.forgotten(997))
	w.acknowledge(1<<63, nil, 10)
	require.Empty(t, w.done)
}

func TestHistoryHasBothItsBounds(t *testing.T) {
	h := history{limit: &command.Bounds{Events: 100, EventBytes: 1 << 20, Memory: defaultBounds.Memory}}
	for rev := command.Rev(2); rev < 1000; rev++ {
		h.add(command.Event{Kind: command.EventLeader, Name: "boss", Rev: rev})
		require.LessOrEqual(t, len(h.events), 300, "what is forgotten is let go")
	}
	require.Len(t, h.kept(), 100)
	q := command.Query{Topic: command.TopicElection, Name: "boss", Rev: 898}
	require.Equal(t, command.Result{Code: command.Compacted, Rev: 899}, h.query(&q, 999))
	q.Rev = 899
	var l command.EventList
	require.NoError(t, command.Decode(h.query(&q, 999).Body, &l))
	require.Len(t, l.Events, 100)
	h.add(command.Event{Kind: command.EventLeader, Name: "boss", Rev: 1000, Body: make([]byte, 1<<20-50)})
	require.Less(t, len(h.kept()), 15)
}

func TestCompactForgetsWhatHasNoEventToo(t *testing.T) {
	b := newRig(t, 1)
	b.do(command.Cmd{Session: 1, Seq: 1, Op: command.OpAcquire}, &command.Acquire{Space: command.SpaceElection, Name: "boss"})
	a := &apply{m: b.m, Step: table.Step{Shared: &b.m.Shared, Out: &command.Outcome{}}}
	for range 3 {
		a.Publish(command.Event{Kind: command.EventTask, Name: "queue", Last: true}) // observable, but not kept
	}
	require.Len(t, b.m.history.kept(), 1)
	r, _ := b.do(command.Cmd{Session: 1, Seq: 2, Op: command.OpCompact}, &command.Compact{Rev: 4})
	require.Equal(t, command.Result{Rev: 4}, r)
	require.Empty(t, b.m.history.kept())
	q := &command.Query{Kind: command.QueryHistory, Topic: command.TopicElection, Name: "boss", Rev: 3}
	require.Equal(t, command.Result{Code: command.Compacted, Rev: 4}, b.m.Query(q))
	q.Rev = 4
	require.Equal(t, command.OK, b.m.Query(q).Code)
	q.Topic = command.TopicTasks
	require.Equal(t, command.Result{Code: command.Compacted}, b.m.Query(q))
}

// Two ways on from each of 20 holds would be a million paths to nowhere: each hold
// is entered once.
func TestADeadlockIsFoundBesideManyPaths(t *testing.T) {
	const layers = 20
	b := newRig(t, layers+3)
	name := func(i int) string { return fmt.Sprintf("layer %02d", i) }
	for i := range layers + 1 {
		require.Equal(t, command.OK, b.acquire(i, 1, name(i)).Code)
	}
	for i := range layers {
		for seq := uint64(2); seq < 4; seq++ {
			require.Equal(t, command.Queued, b.acquire(i, seq, name(i+1), command.HoldRef{Session: b.ids[i], Seq: 1}).Code)
		}
	}
	one, two := layers+1, layers+2
	b.acquire(one, 1, "x")
	b.acquire(two, 1, "y")
	b.acquire(one, 2, name(0), command.HoldRef{Session: b.ids[one], Seq: 1}) // looked at first
	b.acquire(one, 3, "y", command.HoldRef{Session: b.ids[one], Seq: 1})
	r := b.acquire(two, 2, "x", command.HoldRef{Session: b.ids[two], Seq: 1})
	require.Equal(t, command.Deadlock, r.Code)
	var c command.Cycle
	require.NoError(t, command.Decode(r.Body, &c))
	require.Len(t, c.Edges, 2)
	for i, e := range c.Edges {
		require.Equal(t, e.Holder.Hold.Session, c.Edges[1-i].Waiter.Hold.Session)
	}
}

// A search that has looked at enough lets the wait in: timeouts solve what it missed.
func TestASearchForADeadlockHasABound(t *testing.T) {
	b := newRig(t, 3)
	b.m.limit.Edges = 0
	b.acquire(0, 1, "x")
	b.acquire(1, 1, "y")
	b.acquire(0, 2, "y", command.HoldRef{Session: b.ids[0], Seq: 1})
	require.Equal(t, command.Queued, b.acquire(1, 2, "x", command.HoldRef{Session: b.ids[1], Seq: 1}).Code)
}

// What falls due between two entries happens at its own time, whichever part it
// belongs to (protocol 22).
func TestDueThingsHappenInTheOrderOfTheirTimes(t *testing.T) {
	b := newRig(t, 2)
	b.do(command.Cmd{Op: command.OpOpenSession}, &command.OpenSession{TTL: 1, Node: "short"})
	stand := &command.Acquire{Space: command.SpaceElection, Name: "boss", LockDelay: 9_000_000}
	b.do(command.Cmd{Session: 3, Seq: 1, Op: command.OpAcquire}, stand)
	b.do(command.Cmd{Session: 1, Seq: 1, Op: command.OpAcquire}, stand)
	r, _ := b.do(command.Cmd{Op: command.OpExpire}, &command.Expire{Limit: 1})
	require.Equal(t, uint64(1), r.N)
	put := func(seq, ttl uint64) {
		b.do(command.Cmd{Session: 2, Seq: seq, Op: command.OpTxn}, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: fmt.Sprint("k", seq), TTL: ttl}}})
	}
	put(1, 20_000_000)
	put(2, 1_500_000)
	due, some := b.m.NextDue()
	require.True(t, some)
	require.Equal(t, b.clock+1_500_000, due)
	b.clock += 1 << 30
	_, events := b.do(command.Cmd{Op: command.OpTick}, &command.CloseSession{})
	var kinds []command.EventKind
	for _, e := range events {
		kinds = append(kinds, e.Kind)
	}
	require.Equal(t, []command.EventKind{command.EventDelete, command.EventGranted, command.EventLeader, command.EventDelete}, kinds)
	_, some = b.m.NextDue()
	require.False(t, some)
}

func TestABrokenLogIsRefusedWhole(t *testing.T) {
	b := newRig(t, 1)
	before := b.m.Digest()
	for name, try := range map[string]func() (command.Outcome, error){
		"term back": func() (command.Outcome, error) { return b.m.Apply(9, 0, nil) },
		"clock back": func() (command.Outcome, error) {
			return b.m.Apply(9, 1, command.AppendEntry(nil, command.Stamp{}, nil))
		},
		"not an entry": func() (command.Outcome, error) { return b.m.Apply(9, 1, []byte("hello")) },
		"cut off":      func() (command.Outcome, error) { return b.m.Apply(9, 1, []byte{1, 1, 1, 1, 1, 9, 1}) },
	} {
		_, err := try()
		require.Error(t, err, name)
		require.Equal(t, before, b.m.Digest(), name)
	}
	out, err := b.m.Apply(1, 1, []byte("hello"))
	require.NoError(t, err, "an entry that was applied before is skipped unread")
	require.Empty(t, out)
	_, err = b.m.Apply(2, 5, nil)
	require.NoError(t, err)
	require.Equal(t, uint64(2), b.m.Applied())
}

// A new incarnation, as after a restore, starts above every token, id and revision.
func TestAnIncarnationIsOnTop(t *testing.T) {
	b := newRig(t, 1)
	require.Equal(t, command.Token(1), b.acquire(0, 1, "x").Token)
	b.do(command.Cmd{Session: 1, Seq: 2, Op: command.OpRelease}, &command.Release{Space: command.SpaceLock, Name: "x", Target: 1, Token: 1})
	b.m.Incarnation = 7
	require.Equal(t, command.Token(7<<command.CounterBits|1), b.acquire(0, 3, "x").Token)
	b.do(command.Cmd{Session: 1, Seq: 4, Op: command.OpRelease}, &command.Release{Space: command.SpaceLock, Name: "x", Target: 3, Token: 7<<command.CounterBits | 1})
	require.Equal(t, command.Token(7<<command.CounterBits|2), b.acquire(0, 5, "x").Token)
	require.Equal(t, command.Token(7<<command.CounterBits|1), b.acquire(0, 6, "y").Token)
}

func TestNamesThatAreRefused(t *testing.T) {
	for _, name := range []string{"", "a\nb", "\x00", "\xff", string(make([]byte, 257))} {
		require.Equal(t, command.Invalid, newRig(t, 1).acquire(0, 1, name).Code, "%q", name)
	}
	require.Equal(t, command.OK, newRig(t, 1).acquire(0, 1, "Füße / 7\uFFFD").Code)
}

func TestExpirableIsTheEarliestDeadline(t *testing.T) {
	b := newRig(t, 0)
	_, some := b.m.Expirable()
	require.False(t, some)
	for _, ttl := range []uint64{50, 20, 40} {
		b.do(command.Cmd{Op: command.OpOpenSession}, &command.OpenSession{TTL: ttl * 1_000_000, Node: "n", Nonce: ttl})
	}
	at, some := b.m.Expirable()
	require.True(t, some)
	require.Equal(t, uint64(3_000_000+22_000_000), at, "opened at 3 ms, for 20 ms and a tenth")
	b.do(command.Cmd{Op: command.OpKeepAlive}, &command.KeepAlive{Sessions: []command.SessionID{2, 77}})
	at, _ = b.m.Expirable()
	require.Equal(t, b.m.Clock()+22_000_000, at)
}

func TestSizesThatAreRefused(t *testing.T) {
	b := newRig(t, 1)
	for seq, a := range []command.Acquire{
		{Space: 3, Name: "x"},
		{Space: command.SpaceLock, Name: "x", Label: string(make([]byte, command.MaxLabel+1))},
		{Space: command.SpaceElection, Name: "x", Value: make([]byte, command.MaxValue+1)},
		{Space: command.SpaceLock, Name: "x", Lineage: make([]command.HoldRef, command.MaxLineage+1)},
	} {
		r, _ := b.do(command.Cmd{Session: 1, Seq: uint64(seq + 1), Op: command.OpAcquire}, &a)
		require.Equal(t, command.Invalid, r.Code)
		require.NotEmpty(t, r.Body)
	}
	r, _ := b.do(command.Cmd{Session: 1, Seq: 9, Op: command.OpAnnounce}, &command.Announce{Name: "x", Value: make([]byte, command.MaxValue+1)})
	require.Equal(t, command.Invalid, r.Code)
	r, _ = b.do(command.Cmd{Session: 1, Seq: 10, Op: command.OpKeepAlive}, &command.CloseSession{})
	require.Equal(t, command.OK, r.Code)
}

// Of n who wait for several locks each was looked at by all behind it: with 4000 of them the search
// took seconds, in which no replica applied anything.
func TestALongLineIsSearchedOnce(t *testing.T) {
	testsize.Medium(t)
	b := newRig(t, 3)
	names := []string{"m1", "m2", "m3", "m4", "m5", "m6", "m7", "m8", "m9"}
	require.Equal(t, command.OK, b.acquire(0, 1, "m9").Code)
	for seq := range uint64(4000) {
		b.add(command.Cmd{Session: b.ids[1], Seq: seq + 1, Floor: seq + 1, Op: command.OpAcquire}, &command.Acquire{Space: command.SpaceLock, Name: "m0", More: names})
	}
	b.apply(b.entry())
	require.Equal(t, command.OK, b.acquire(2, 1, "own").Code)
	require.Equal(t, command.Queued, b.acquire(2, 2, "m9", command.HoldRef{Session: b.ids[2], Seq: 1}).Code)
	require.Positive(t, b.m.locks.Searched())
	require.LessOrEqual(t, b.m.locks.Searched(), 4000*(1+len(names)), "each place at most once")
}

// Each Submit of a transaction is held against the bounds by itself, and a queue lives for ever.
func TestATransactionMakesFewQueues(t *testing.T) {
	b := newRig(t, 1)
	b.m.limit.Queues = 10
	c := &command.Txn{}
	for i := range 1000 {
		c.Submits = append(c.Submits, command.Submit{Queue: fmt.Sprint("q", i)})
	}
	r, _ := b.do(command.Cmd{Session: b.ids[0], Seq: 1, Op: command.OpTxn}, c)
	require.Equal(t, command.Invalid, r.Code)
	require.Empty(t, listQueues(t, b.m))
}
