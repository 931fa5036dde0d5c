package machine

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/locktable"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// TestAnyMixOfHoldsKeepsTheLaw lets three owners take locks alone, together, for reading
// and for writing, and permits, while others revoke, downgrade and resize and owners die.
// After every step the invariants hold, a snapshot restores to the same state, and once a
// hold was marked as ending, nobody else gets its lock before it is given back or its
// session's deadline of that moment has passed (protocol 1).
//
// Seen to fail: readers let in beside a writer, a writer let in beside readers, a wait for
// several locks granted when only one of them is free, a line that stands still after the
// first in it has left, an ending hold freed at once.
func TestAnyMixOfHoldsKeepsTheLaw(t *testing.T) {
	testsize.Large(t)
	rapid.Check(t, func(t *rapid.T) {
		w := &mixer{witness: newWitness(t), ends: map[command.HoldRef]uint64{}}
		t.Repeat(map[string]func(*rapid.T){
			"acquire":   w.acquire,
			"release":   w.release,
			"cancel":    w.cancel,
			"revoke":    w.revoke,
			"downgrade": w.downgrade,
			"resize": func(t *rapid.T) {
				w.order(t, command.OpResize, &command.Resize{Name: "x", Permits: uint64(rapid.IntRange(1, 3).Draw(t, "permits"))})
			},
			"open":  func(t *rapid.T) { w.openBy(t, w.apply) },
			"close": func(t *rapid.T) { w.order(t, command.OpCloseSession, &command.CloseSession{}) },
			"renew": func(t *rapid.T) {
				w.apply(t, command.Cmd{Op: command.OpKeepAlive, Body: command.Encode(&command.KeepAlive{Sessions: w.sessions})})
			},
			"expire": func(t *rapid.T) {
				w.apply(t, command.Cmd{Op: command.OpExpire, Body: command.Encode(&command.Expire{Limit: 10})})
			},
			"time": func(t *rapid.T) { w.clock += uint64(rapid.IntRange(0, 8).Draw(t, "ns")) },
			"":     w.check,
		})
	})
}

type mixer struct {
	*witness
	ends map[command.HoldRef]uint64 // when a hold that is ending may be taken away
}

// some draws a request that is there, or one that never was.
func (w *mixer) some(t *rapid.T) *locktable.RequestInfo {
	s := w.m.sessions.open(rapid.SampledFrom(w.sessions).Draw(t, "session"))
	if s == nil || s.CountRequests() == 0 {
		t.Skip("it has none")
	}
	return rapid.SampledFrom(s.Requests()).Draw(t, "request")
}

func (w *mixer) order(t *rapid.T, op command.Op, body command.Message) {
	w.sendBy(t, rapid.SampledFrom(w.sessions).Draw(t, "by"), op, body)
}

func (w *mixer) sendBy(t *rapid.T, s command.SessionID, op command.Op, body command.Message) {
	w.seqs[s]++
	w.apply(t, command.Cmd{Session: s, Seq: w.seqs[s], Floor: w.seqs[s], Op: op, Body: command.Encode(body)})
}

// apply is that of a machine; what the witness makes of single holds does not fit here.
func (w *mixer) apply(t *rapid.T, c command.Cmd) command.Result {
	before := map[command.SessionID]uint64{} // what falls due is done before the command, which may be a renewal
	for id, s := range w.m.sessions.byID {
		before[id] = s.Deadline
	}
	out, err := applyUnderView(t, w.m, w.m.applied+1, w.term, command.AppendEntry(nil, command.Stamp{Clock: w.clock}, [][]byte{command.Encode(&c)}))
	require.NoError(t, err)
	require.NotEqual(t, command.Invalid, out.Answers[0].Result.Code, "%s", out.Answers[0].Result.Body)
	for _, e := range out.Events {
		if ref := (command.HoldRef{Session: e.Session, Seq: e.Seq}); e.Kind == command.EventRevoked && e.N == 1 {
			w.ends[ref] = before[e.Session]
		}
	}
	return out.Answers[0].Result
}

func (w *mixer) acquire(t *rapid.T) {
	a := &command.Acquire{
		Space: command.SpaceLock, Name: rapid.SampledFrom([]string{"x", "y", "z"}).Draw(t, "name"),
		Try: rapid.IntRange(0, 4).Draw(t, "try") == 0, LockDelay: uint64(rapid.IntRange(0, 5).Draw(t, "delay")),
		MaxHold: uint64(rapid.SampledFrom([]int{0, 0, 7}).Draw(t, "most")),
	}
	switch rapid.IntRange(0, 3).Draw(t, "kind") {
	case 0:
		a.Shared = true
	case 1:
		a.Name, a.More = "x", []string{"y"}
		if rapid.Bool().Draw(t, "three") {
			a.More = append(a.More, "z")
		}
	case 2:
		a.Space, a.Name, a.Limit = command.SpaceSemaphore, "x", 2
		if k := lockInfo(t, w.m, command.SpaceSemaphore, "x"); k != nil {
			a.Limit = k.Permits
		}
		a.Permits = uint64(rapid.IntRange(1, int(a.Limit)).Draw(t, "permits"))
	}
	w.order(t, command.OpAcquire, a)
}

func (w *mixer) release(t *rapid.T) {
	r := w.some(t)
	w.sendBy(t, r.Hold.Session, command.OpRelease, &command.Release{Space: r.Space, Name: r.Name, Target: r.Hold.Seq, Token: r.Token})
	delete(w.ends, r.Hold)
}

func (w *mixer) cancel(t *rapid.T) {
	r := w.some(t)
	w.sendBy(t, r.Hold.Session, command.OpCancelWait, &command.CancelWait{Space: r.Space, Name: r.Name, Target: r.Hold.Seq})
	delete(w.ends, r.Hold)
}

func (w *mixer) revoke(t *rapid.T) {
	r := w.some(t)
	w.order(t, command.OpRevoke, &command.Revoke{Space: r.Space, Name: r.Name, Token: r.Token, Grace: uint64(rapid.IntRange(0, 4).Draw(t, "grace"))})
}

func (w *mixer) downgrade(t *rapid.T) {
	r := w.some(t)
	if r.Shared || r.Token == 0 || r.Space != command.SpaceLock || r.Several {
		t.Skip("not a writer")
	}
	w.sendBy(t, r.Hold.Session, command.OpDowngrade, &command.Downgrade{Name: r.Name, Target: r.Hold.Seq, Token: r.Token})
}

func (w *mixer) check(t *rapid.T) {
	require.NoError(t, w.m.Check())
	copied := New()
	require.NoError(t, copied.Restore(w.m.Encode()))
	require.Equal(t, w.m.Digest(), copied.Digest())
	for ref, until := range w.ends {
		s := w.m.sessions.open(ref.Session)
		if s == nil || w.m.clock >= until {
			delete(w.ends, ref)
			continue
		}
		require.NotNil(t, s.Request(ref.Seq), "a hold that is ending was freed at %d, before %d", w.m.clock, until)
	}
}
