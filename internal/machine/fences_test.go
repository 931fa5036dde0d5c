package machine

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/clatter-go/clatter/internal/command"
)

func init() {
	verbs["admit"] = func(_ *script, a args) (command.Op, command.Message) {
		return command.OpAdmit, &command.Admit{Name: a.word(0), Token: command.Token(a.number(a.word(1)))}
	}
	verbs["run"] = func(_ *script, a args) (command.Op, command.Message) {
		return command.OpAcquire, &command.Acquire{Space: command.SpaceFence, Name: a.word(0), Score: a.number(a.word(1))}
	}
}

// Whatever comes in whatever order: who runs at a fence has one token, which never gets
// smaller, and somebody runs as long as somebody is in line.
//
// Seen to fail: raise without its comparison, leave that lets everybody begin, ended that
// takes the runs out before the waits.
func TestRunsUnderTwoTokensNeverOverlap(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		b := newRig(t, 3)
		seqs, last := map[command.SessionID]uint64{}, command.Token(0)
		running, waiting := map[command.HoldRef]command.Token{}, map[command.HoldRef]bool{}
		begin := func(ref command.HoldRef, token command.Token) {
			for _, other := range running {
				require.Equal(rt, other, token, "two tokens run at once")
			}
			require.GreaterOrEqual(rt, token, last, "a smaller token runs after a larger one")
			running[ref], last = token, token
			delete(waiting, ref)
		}
		for range rapid.IntRange(1, 40).Draw(rt, "steps") {
			if len(b.ids) == 0 {
				break
			}
			s := rapid.SampledFrom(b.ids).Draw(rt, "session")
			seqs[s]++
			me := command.HoldRef{Session: s, Seq: seqs[s]}
			c, ended := command.Cmd{Session: s, Seq: me.Seq, Op: command.OpAcquire}, command.HoldRef{}
			var body command.Message = &command.Acquire{Space: command.SpaceFence, Name: "r", Score: uint64(max(int(last)+rapid.IntRange(-1, 3).Draw(rt, "ahead"), 1))}
			switch rapid.IntRange(0, 5).Draw(rt, "what") {
			case 0:
				c.Op, body = command.OpCloseSession, &command.CloseSession{}
				b.ids = slices.DeleteFunc(b.ids, func(id command.SessionID) bool { return id == s })
			case 1, 2, 3:
				ended = command.HoldRef{Session: s, Seq: uint64(rapid.IntRange(1, int(me.Seq)).Draw(rt, "target"))}
				c.Op, body = command.OpCancelWait, &command.CancelWait{Space: command.SpaceFence, Name: "r", Target: ended.Seq}
			}
			r, events := b.do(c, body)
			delete(running, ended)
			delete(waiting, ended)
			if c.Op == command.OpCloseSession {
				maps.DeleteFunc(running, func(ref command.HoldRef, _ command.Token) bool { return ref.Session == s })
				maps.DeleteFunc(waiting, func(ref command.HoldRef, _ bool) bool { return ref.Session == s })
			}
			switch {
			case c.Op == command.OpAcquire && r.Code == command.OK:
				begin(me, r.Token)
			case c.Op == command.OpAcquire && r.Code == command.Queued:
				waiting[me] = true
			}
			for _, e := range events {
				if e.Kind == command.EventGranted {
					require.Contains(rt, waiting, command.HoldRef{Session: e.Session, Seq: e.Seq})
					begin(command.HoldRef{Session: e.Session, Seq: e.Seq}, e.Token)
				}
			}
			require.True(rt, len(waiting) == 0 || len(running) > 0, "%d wait for nobody", len(waiting))
		}
	})
}
