package sim

import (
	"testing"

	"github.com/clatter-go/clatter/internal/command"
)

func TestProtocol01SessionThatAnOperatorEndsIsFreeOnlyWhenItsOwnerHasStopped(t *testing.T) {
	play(t, 3, func(s *script) {
		a, b, operator := s.clients[0], s.clients[1], s.clients[2]
		s.hold(a, "l0")
		h := s.line(b, "l0")
		s.renewal(a)
		s.net.rule = func(m message) fate { return fate{lost: m.to == a.at && m.class == ofNotice} }
		old := a.session.estate()
		operator.do(command.OpEndSession, &command.EndSession{Session: old.id, Reason: "upgrade"}, func(command.Result) {})
		s.waitFor(s.faults.ttl, "the next grant, long before the deadline", func() bool { return h.token != 0 })

		// Cut off, the next owner hears nothing, and believes for as long as it may.
		next := s.line(operator, "l0")
		s.renewal(b)
		s.net.isolate(b.at, true)
		operator.do(command.OpEndSession, &command.EndSession{Session: b.session.id, Reason: "upgrade"}, func(command.Result) {})
		s.pass(s.faults.ttl / 2)
		s.need(b.believes("l0") == h && next.token == 0, "the session was ended before its time")
		s.waitFor(s.mourning(0), "the grant after the deadline", func() bool { return next.token != 0 })
	}, deafToEnd)
}

// stopped is a holder whose process is stopped while its lease is fresh.
func (s *script) stopped(d uint64) (a *client, h *hold, e estate) {
	a = s.clients[0]
	h = s.hold(a, "l0")
	s.renewal(a)
	s.faults.stopClient(a, false, d)
	return a, h, a.session.estate()
}

func TestProtocol02ResumedHoldIsBelievedInOnlyWhenTheProcessBeforeCannot(t *testing.T) {
	play(t, 2, func(s *script) {
		a, was, e := s.stopped(s.faults.ttl / 4)
		b := s.clients[1]
		b.close()
		var h *hold
		b.takeOver(e, func() { h = b.enter(&command.Acquire{Space: command.SpaceLock, Name: "l0"}) })
		s.pass(s.faults.ttl / 2)
		s.need(a.believes("l0") == was || a.session.id != e.id, "the process before is awake and has lost its hold without a word")
		s.waitFor(s.faults.ttl*2, "the hold of the resumed session", func() bool { return h != nil && h.token != 0 })
		s.need(h.token == was.token+1, "the hold has token %d after %d", h.token, was.token)
		s.need(b.session.id == e.id && a.session.id != e.id, "the session did not change hands")
	}, resumeAtOnce, resumeAsBefore)
}

func TestProtocol02RevokedHoldOfAResumedSessionIsFreeOnlyWhenTheProcessBeforeHasStopped(t *testing.T) {
	play(t, 3, func(s *script) {
		a, was, e := s.stopped(s.faults.ttl * 3 / 4)
		b, c := s.clients[1], s.clients[2]
		next := s.line(c, "l0")
		b.close()
		b.takeOver(e, func() {})
		s.wait("the next process", func() bool { return b.session.id == e.id })
		s.revoke(c, &command.Revoke{Name: "l0", Grace: millisecond})
		s.pass(s.faults.ttl / 4)
		s.need(a.believes("l0") == was, "the process before has stopped early, and nothing is shown")
		s.waitFor(s.mourning(0), "the next grant", func() bool { return next.token != 0 })
	})
}

func TestProtocol02CommandsOfAResumedSessionMeetNoAnswersOfTheProcessBefore(t *testing.T) {
	play(t, 2, func(s *script) {
		a, b := s.clients[0], s.clients[1]
		// The answers are kept, because the one before never says that it has them.
		s.net.rule = func(m message) fate { return fate{lost: m.to == a.at && m.class == ofAnswer} }
		for range 5 {
			a.add()
		}
		s.wait("the additions", func() bool { return s.count() == 5 })
		s.net.rule = nil
		s.faults.stopClient(a, false, 60*second)
		b.close()
		b.takeOver(a.session.estate(), func() { b.add() })
		s.waitFor(s.faults.ttl*2, "the answer", func() bool { return s.check.counted > 0 })
		s.need(s.count() == 6 && s.check.counted == 6, "the addition is answered with %d, and the sum is %d", s.check.counted, s.count())
	}, resumeAsBefore)
}

func TestProtocol02AfterASuspendTheNextProcessBelievesAtOnce(t *testing.T) {
	play(t, 2, func(s *script) {
		a, b := s.clients[0], s.clients[1]
		was := s.hold(a, "l0")
		next := s.line(b, "l0")
		var h *hold
		e := a.session.estate()
		s.renewal(a)
		a.opening = true
		a.suspend(func() {
			a.takeOver(e, func() { h = a.enter(&command.Acquire{Space: command.SpaceLock, Name: "l0"}) })
		})
		s.waitFor(200*millisecond, "the hold of the resumed session", func() bool { return h != nil && h.token != 0 })
		s.need(h.token == was.token+1 && next.token == 0, "the hold has token %d after %d, and the next in line %d", h.token, was.token, next.token)
	})
}

func TestProtocol02WhatTheProcessBeforeStillSendsIsRefused(t *testing.T) {
	play(t, 2, func(s *script) {
		a, b := s.clients[0], s.clients[1]
		was := s.hold(a, "l0")
		s.net.rule = func(m message) (f fate) { // a release on a long way
			if m.from == a.at && m.class == ofRequest {
				f.delay = 2 * s.faults.ttl
			}
			return f
		}
		a.release(was)
		e := a.session.estate()
		b.close()
		var h *hold
		b.takeOver(e, func() { h = b.enter(&command.Acquire{Space: command.SpaceLock, Name: "l0"}) })
		s.waitFor(s.faults.ttl*2, "the hold of the resumed session", func() bool { return h != nil && h.token != 0 })
		s.pass(3 * s.faults.ttl)
		s.need(s.holder("l0") == e.id && b.believes("l0") == h, "the late release has freed the hold of the next process")
	})
}
