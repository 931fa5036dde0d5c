package machine

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// TestAnyHistoryKeepsTheLaw drives a machine with whatever three owners, their
// late copies, time and leaders may do, and holds what they are told against the
// law: one holder of a name at a time (L1), consecutive tokens (L2), grants to open
// sessions only (L3), copies that change nothing (L4).
//
// Seen to fail: a grant without looking at holder (L1), a token that grows by two
// (L2), ended that grants while its session's waits still stand in line (L3),
// remember left out of once (L4).
func TestAnyHistoryKeepsTheLaw(t *testing.T) {
	testsize.Medium(t)
	rapid.Check(t, func(t *rapid.T) {
		w := newWitness(t)
		t.Repeat(map[string]func(*rapid.T){
			"open":    w.open,
			"acquire": w.acquire,
			"cancel":  w.cancel,
			"release": w.release,
			"close":   func(t *rapid.T) { w.send(t, command.OpCloseSession, &command.CloseSession{}) },
			"renew":   w.renew,
			"expire": func(t *rapid.T) {
				w.apply(t, command.Cmd{Op: command.OpExpire, Body: command.Encode(&command.Expire{Limit: 10})})
			},
			"copy": w.copy,
			"time": func(t *rapid.T) { w.clock += uint64(rapid.IntRange(0, 8).Draw(t, "ns")) },
			"leap": func(*rapid.T) { w.clock += 2 * second },
			"term": func(*rapid.T) { w.term++ },
			"":     func(t *rapid.T) { require.NoError(t, w.m.Check()) },
		})
	})
}

// witness knows only what owners are told.
type witness struct {
	m        *Machine
	clock    uint64
	term     uint64
	sessions []command.SessionID
	seqs     map[command.SessionID]uint64
	sent     []command.Cmd
	answered map[command.HoldRef]command.Result
	closed   map[command.SessionID]bool
	holder   map[string]command.HoldRef
	asked    map[command.HoldRef]string // the name that an Acquire asked for
	last     map[string]command.Token
	nonce    uint64
}

func newWitness(t *rapid.T) *witness {
	w := &witness{
		m: drawMachine(t), term: 1, seqs: map[command.SessionID]uint64{}, answered: map[command.HoldRef]command.Result{}, closed: map[command.SessionID]bool{},
		holder: map[string]command.HoldRef{}, asked: map[command.HoldRef]string{}, last: map[string]command.Token{},
	}
	for range 3 {
		w.open(t)
	}
	return w
}

func (w *witness) open(t *rapid.T) { w.openBy(t, w.apply) }

func (w *witness) openBy(t *rapid.T, apply func(*rapid.T, command.Cmd) command.Result) {
	w.nonce++
	if len(w.sessions) > 8 {
		t.Skip("enough")
	}
	r := apply(t, command.Cmd{Op: command.OpOpenSession, Body: command.Encode(&command.OpenSession{TTL: 20, Node: "n", Nonce: w.nonce})})
	w.sessions = append(w.sessions, command.SessionID(r.N))
}

func (w *witness) send(t *rapid.T, op command.Op, body command.Message) {
	s := rapid.SampledFrom(w.sessions).Draw(t, "session")
	w.sendAs(t, s, op, body)
}

func (w *witness) sendAs(t *rapid.T, s command.SessionID, op command.Op, body command.Message) {
	w.seqs[s]++
	c := command.Cmd{Session: s, Seq: w.seqs[s], Op: op, Body: command.Encode(body)}
	if rapid.Bool().Draw(t, "acknowledge") {
		c.Floor = uint64(rapid.IntRange(0, int(c.Seq)).Draw(t, "floor"))
		c.Done = []uint64{uint64(rapid.IntRange(1, int(c.Seq)).Draw(t, "done"))}
		if c.Done[0] == c.Seq {
			c.Done = nil
		}
	}
	if a, ok := body.(*command.Acquire); ok {
		w.asked[command.HoldRef{Session: s, Seq: c.Seq}] = fmt.Sprint(a.Space, a.Name)
	}
	w.sent = append(w.sent, c)
	if rapid.IntRange(0, 9).Draw(t, "fate") == 0 {
		return // lost, or late: a copy of it may come yet
	}
	w.apply(t, c)
}

func (w *witness) acquire(t *rapid.T) {
	a := &command.Acquire{
		Space: command.Space(rapid.IntRange(1, 2).Draw(t, "space")), Name: rapid.SampledFrom([]string{"x", "y"}).Draw(t, "name"),
		Try: rapid.IntRange(0, 4).Draw(t, "try") == 0, LockDelay: uint64(rapid.IntRange(0, 9).Draw(t, "delay")),
		Score: uint64(rapid.IntRange(0, 2).Draw(t, "score")),
	}
	if h, ok := w.holder[fmt.Sprint(1, "x")]; ok && rapid.Bool().Draw(t, "under") {
		a.Lineage = []command.HoldRef{h}
	}
	w.send(t, command.OpAcquire, a)
}

func (w *witness) target(t *rapid.T) (s command.SessionID, seq uint64, space command.Space, name string) {
	s = rapid.SampledFrom(w.sessions).Draw(t, "session")
	seq = uint64(rapid.IntRange(1, int(w.seqs[s])+2).Draw(t, "target"))
	space = command.Space(rapid.IntRange(1, 2).Draw(t, "space"))
	return s, seq, space, rapid.SampledFrom([]string{"x", "y"}).Draw(t, "name")
}

func (w *witness) cancel(t *rapid.T) {
	s, seq, space, name := w.target(t)
	w.sendAs(t, s, command.OpCancelWait, &command.CancelWait{Space: space, Name: name, Target: seq})
}

func (w *witness) release(t *rapid.T) {
	s, seq, space, name := w.target(t)
	if h, ok := w.holder[fmt.Sprint(space, name)]; ok && rapid.IntRange(0, 3).Draw(t, "own") > 0 {
		s, seq = h.Session, h.Seq
	}
	w.sendAs(t, s, command.OpRelease, &command.Release{Space: space, Name: name, Target: seq, Token: w.last[fmt.Sprint(space, name)]})
}

func (w *witness) renew(t *rapid.T) {
	w.apply(t, command.Cmd{Op: command.OpKeepAlive, Body: command.Encode(&command.KeepAlive{Sessions: w.sessions[rapid.IntRange(0, len(w.sessions)-1).Draw(t, "from"):]})})
}

// copy delivers a command that was sent before once more: it changes nothing but
// what forgets answers, and tells nobody anything new.
func (w *witness) copy(t *rapid.T) {
	if len(w.sent) == 0 {
		t.Skip("nothing sent")
	}
	c := rapid.SampledFrom(w.sent).Draw(t, "copy")
	if first, ok := w.answered[command.HoldRef{Session: c.Session, Seq: c.Seq}]; ok {
		locks := command.Encode(locksOnly{w.m})
		due, some := w.m.NextDue()
		r := w.apply(t, c)
		if r.Code != command.Stale && r.Code != command.NoSession && r.Code != command.Cancelled {
			require.Equal(t, first, r)
		}
		if !some || due > w.clock {
			require.Equal(t, locks, command.Encode(locksOnly{w.m}), "a copy changed the locks")
		}
		return
	}
	w.apply(t, c)
}

type locksOnly struct{ m *Machine }

func (l locksOnly) Fields(k *codec.Coder) { l.m.locks.Fields(k) }

func (w *witness) apply(t *rapid.T, c command.Cmd) command.Result {
	out, err := applyUnderView(t, w.m, w.m.applied+1, w.term, command.AppendEntry(nil, command.Stamp{Clock: w.clock}, [][]byte{command.Encode(&c)}))
	require.NoError(t, err)
	r := out.Answers[0].Result
	me := command.HoldRef{Session: c.Session, Seq: c.Seq}
	// Timers run before the command, so the entry may grant a wait and then end that hold.
	early := 1 + slices.IndexFunc(out.Events, func(e command.Event) bool {
		return e.Kind == command.EventGranted && command.HoldRef{Session: e.Session, Seq: e.Seq} == endedBy(t, c)
	})
	for i := range early {
		w.event(t, &out.Events[i])
	}
	if _, again := w.answered[me]; !again && c.Session != 0 && r.Code != command.Stale && r.Code != command.NoSession {
		w.answered[me] = r
		w.told(t, c, r)
	}
	for i := early; i < len(out.Events); i++ {
		w.event(t, &out.Events[i])
	}
	return r
}

// endedBy returns the hold or wait that a Release or CancelWait names.
func endedBy(t *rapid.T, c command.Cmd) command.HoldRef {
	switch c.Op {
	case command.OpRelease:
		var b command.Release
		require.NoError(t, command.Decode(c.Body, &b))
		return command.HoldRef{Session: c.Session, Seq: b.Target}
	case command.OpCancelWait:
		var b command.CancelWait
		require.NoError(t, command.Decode(c.Body, &b))
		return command.HoldRef{Session: c.Session, Seq: b.Target}
	}
	return command.HoldRef{}
}

// told takes in an answer that was not given before.
func (w *witness) told(t *rapid.T, c command.Cmd, r command.Result) {
	var name string
	switch {
	case c.Op == command.OpAcquire && r.Code == command.OK:
		w.granted(t, command.HoldRef{Session: c.Session, Seq: c.Seq}, r.Token)
	case c.Op == command.OpRelease && r.Code == command.OK:
		var b command.Release
		require.NoError(t, command.Decode(c.Body, &b))
		name = fmt.Sprint(b.Space, b.Name)
		require.Equal(t, command.HoldRef{Session: c.Session, Seq: b.Target}, w.holder[name])
	case c.Op == command.OpCancelWait && r.Code == command.OK:
		var b command.CancelWait
		require.NoError(t, command.Decode(c.Body, &b))
		name = fmt.Sprint(b.Space, b.Name)
		require.Equal(t, command.HoldRef{Session: c.Session, Seq: b.Target}, w.holder[name])
	}
	delete(w.holder, name)
}

func (w *witness) event(t *rapid.T, e *command.Event) {
	switch e.Kind {
	case command.EventClosed:
		w.closed[e.Session] = true
		for name, h := range w.holder {
			if h.Session == e.Session {
				delete(w.holder, name)
			}
		}
	case command.EventGranted:
		w.granted(t, command.HoldRef{Session: e.Session, Seq: e.Seq}, e.Token)
	}
}

func (w *witness) granted(t *rapid.T, ref command.HoldRef, token command.Token) {
	name := w.asked[ref]
	require.NotContains(t, w.holder, name, "L1: a second holder")
	require.Equal(t, w.last[name]+1, token, "L2: tokens are not consecutive")
	require.False(t, w.closed[ref.Session], "L3: a closed session was granted")
	w.holder[name], w.last[name] = ref, token
}
