package machine

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// weigh brings the sum of all windows up to date after the window of s has changed. A
// window is changed by the commands of its own session, which once calls it for, and by a
// Resume.
func (t *sessions) weigh(s *session) {
	if s.Ended {
		return // its weight went with it
	}
	w := s.window.weight()
	t.answers += w - s.counted
	s.counted = w
}

// smallWindow is the weight of answers that any session may have for commands that relieve the cluster.
const smallWindow = 4 << 10

// crammed reports whether a command is carried out without its answer being kept, or
// refused, because too many answers are kept already. What ends something is let through
// longer than what takes something, or a full table could not be emptied:
//
//   - What names what it ends (a release, a cancel, a close, a suspend) is always carried out. Its
//     answer need not be kept, because a copy of it finds nothing left to end.
//   - The end of a task, and the delete of keys, have as much room again for
//     themselves: their answers must be kept, or a late copy would be answered as if
//     it had failed, or would delete what was made meanwhile (L4).
//   - From version 3 on, command.Cmd.AnswerFactor says how much room a command has. One that
//     relieves the cluster is never refused because of the answers of other sessions.
//     One that uses what its session was already given has the headroom of accepted work.
func (m *Machine) crammed(s *session, c *command.Cmd) (full bool, refused command.Result) {
	t := &m.sessions
	refused = t.bound(s, 1)
	switch {
	case refused.Code == command.OK:
		return false, refused
	case c.Op.EndsByName():
		return true, command.Result{}
	case m.ClusterVersion >= version.Third:
		if s.window.weight() < smallWindow && c.Relieves() {
			return false, command.Result{}
		}
		rated := *c
		if m.usesGranted(s, c) {
			rated.Headroom = max(c.Headroom, command.WorkHeadroom)
		}
		return false, t.bound(s, rated.AnswerFactor())
	case c.OnlyEnds():
		return false, t.bound(s, 2)
	}
	return true, refused
}

// usesGranted reports whether c reclaims a hold of a resumed session, or writes a reserved key.
func (m *Machine) usesGranted(s *session, c *command.Cmd) bool {
	in := new(codec.Reader(c.Body, m.ClusterVersion))
	switch c.Op {
	case command.OpAcquire:
		var request command.Acquire
		request.Fields(in)
		return m.locks.Reclaims(&s.Requester, &request)
	case command.OpTxn:
		var txn command.Txn
		txn.Fields(in)
		_, reserved := m.locks.Reserved.Covering(&txn)
		return reserved
	default:
		return false
	}
}

// bound answers WindowFull if so many times the bounds are used up. The answer says
// which of them it is, because only one of them is the sender's own.
func (t *sessions) bound(s *session, times uint64) command.Result {
	l, w := t.limit, &s.window
	switch {
	case uint64(len(w.answers)) >= times*l.Outstanding:
		return t.tooManyAnswers()
	case w.bytes >= times*l.Answers:
		return command.Result{Code: command.WindowFull, Bound: command.BoundAnswers, N: l.Answers, Body: []byte("bytes of answers of the session are not acknowledged")}
	case t.answers >= times*l.AllAnswers:
		return command.Result{Code: command.WindowFull, Bound: command.BoundAllAnswers, N: l.AllAnswers, Body: []byte("bytes of answers of all sessions are not acknowledged")}
	}
	return command.Result{}
}

// tooManyAnswers is the refusal at Bounds.Outstanding. A copy of any refused command gets it too, because it makes
// the sender repeat the command under a new sequence, which then meets whatever bound is still in the way.
func (t *sessions) tooManyAnswers() command.Result {
	return command.Result{
		Code: command.WindowFull, Bound: command.BoundOutstanding, N: t.limit.Outstanding,
		Body: []byte("answers of the session are not acknowledged"),
	}
}
