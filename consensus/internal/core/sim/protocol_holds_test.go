package sim

import (
	"testing"

	"github.com/clatter-go/clatter/internal/command"
)

// revoke has a client want a lock back, at once, and waits until that is in the log.
func (s *script) revoke(c *client, m *command.Revoke) {
	m.Space = spaceOf(m.Name)
	c.order(m)
	seq := c.session.seq
	s.wait("the revocation", func() bool { return s.check.answers[commandID{c.session.id, seq}].N > 0 })
}

// unheard loses all notices, so that only the answers to renewals tell anything.
func (s *script) unheard() {
	s.net.rule = func(m message) fate { return fate{lost: m.class == ofNotice} }
}

func TestProtocol01RevokedHoldIsFreeOnlyWhenItsOwnerHasStopped(t *testing.T) {
	play(t, 2, func(s *script) {
		a, b, h := s.extremes()
		s.unheard()
		s.renewal(a)
		s.revoke(b, &command.Revoke{Name: "l0"})
		s.waitFor(s.faults.ttl/2, "the end of the belief", func() bool { return a.believes("l0") == nil })
		s.need(a.valid() && h.token == 0, "the session ended, or the lock is free although nobody gave it back")
		s.waitFor(s.mourning(0), "the grant after the deadline", func() bool { return h.token != 0 })
	}, renewWithoutNotes, freeAtMark)
}

func TestProtocol01AnswerSaysWhatIsEndingBeforeItCountsAsARenewal(t *testing.T) {
	play(t, 2, func(s *script) {
		a, b, h := s.extremes()
		s.unheard()
		s.renewal(a)
		s.revoke(b, &command.Revoke{Name: "l0"})
		s.renewal(a)
		s.net.isolate(a.at, true)
		s.waitFor(s.mourning(0), "the grant after the deadline", func() bool { return h.token != 0 })
	}, heedLate)
}

func TestProtocol01RenewalsDoNotMoveTheEndOfARevokedHold(t *testing.T) {
	play(t, 2, func(s *script) {
		a, b := s.clients[0], s.clients[1] // the former never gives anything back by itself
		s.hold(a, "l0")
		h, session := s.line(b, "l0"), a.session.id
		s.revoke(b, &command.Revoke{Name: "l0", Grace: second})
		s.waitFor(s.faults.ttl*11/10+2*second, "the grant after the deadline", func() bool { return h.token != 0 })
		s.need(a.session.id == session && a.valid(), "the session ended with the hold")
	}, endWithSession)
}

func TestProtocol01LongestTimeOfAHoldCountsFromItsGrant(t *testing.T) {
	play(t, 2, func(s *script) {
		a, b := s.clients[0], s.clients[1]
		held := s.hold(a, "l0")
		h := s.request(b, &command.Acquire{Space: command.SpaceLock, Name: "l0", MaxHold: 100 * millisecond})
		s.unheard()
		a.release(held)
		s.waitFor(s.faults.ttl, "the news that the hold has lasted long enough", func() bool { return h.revoked || h.ending })
		next := s.line(a, "l0")
		s.waitFor(s.mourning(0), "the next grant", func() bool { return next.token != 0 })
	})
}

func TestProtocol12WriterWhoReadsOnLetsReadersInAndNoWriter(t *testing.T) {
	play(t, 3, func(s *script) {
		a, b, c := s.clients[0], s.clients[1], s.clients[2]
		h := s.hold(a, "r0")
		read := s.request(b, &command.Acquire{Space: command.SpaceLock, Name: "r0", Shared: true})
		write := s.line(c, "r0")
		s.pass(100 * millisecond)
		s.need(read.token == 0, "a reader was let in beside a writer")
		a.downgrade(h)
		s.need(a.believes("r0") == nil, "it writes on while others may read")
		s.wait("both to read", func() bool { return a.believes("r0") == h && b.believes("r0") == read })
		s.need(h.token == 2 && read.token == 2, "the readers have tokens %d and %d", h.token, read.token)
		a.release(h)
		s.pass(100 * millisecond)
		s.need(write.token == 0, "a writer was let in beside a reader")
		b.release(read)
		s.wait("the writer", func() bool { return write.token == 3 })
	}, mixReaders)
}

func TestProtocol15GrantThatWasRevokedBeforeItWasToldIsNotWaitedFor(t *testing.T) {
	play(t, 2, func(s *script) {
		a, b := s.clients[0], s.clients[1]
		held := s.hold(a, "l0")
		s.line(b, "l0")
		s.unheard()
		a.release(held)
		s.wait("the grant", func() bool { return s.holder("l0") == b.session.id })
		s.revoke(a, &command.Revoke{Name: "l0", Unsafe: true})
		s.waitFor(s.faults.ttl, "the end of the wait", func() bool { return b.session.holds["l0"] == nil })
	}, renewWithoutNotes)
}
