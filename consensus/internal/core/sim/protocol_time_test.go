package sim

import (
	"fmt"
	"testing"

	"github.com/clatter-go/clatter/internal/command"
)

// mourn lets a holder die and the leader change in series, and returns how long the
// name stayed taken, how much of that nobody led, and how many of the changes were left.
func (s *script) mourn(ttl uint64, changes int, pause uint64) (taken, leaderless uint64, left int) {
	a, b := s.clients[0], s.clients[1]
	s.faults.ttl = ttl
	for _, c := range s.clients {
		c.lose()
	}
	s.wait("sessions of that length", func() bool { return a.valid() && b.valid() })
	s.hold(a, "l0")
	h := s.line(b, "l0")
	s.renewal(a)
	s.faults.stopClient(a, false, 1000*second)
	died, last := s.now, s.now
	change := s.now + pause
	for s.err == nil && h.token == 0 && s.now < died+200*second {
		if s.leader() == nil {
			leaderless += s.now - last
		}
		last = s.now
		if changes > 0 && s.now >= change {
			before := s.now
			s.elect()
			leaderless += s.now - before
			last = s.now
			changes, change = changes-1, s.now+pause
		}
		s.step()
	}
	return s.now - died, leaderless, changes
}

func TestProtocol18DeadSessionEndsWithinItsBound(t *testing.T) {
	for _, changes := range []uint64{1, 3, 20} {
		t.Run(fmt.Sprint(changes, " changes of leader"), func(t *testing.T) {
			play(t, 2, func(s *script) {
				taken, leaderless, left := s.mourn(20*second, int(changes), min(20*second, 21*second/changes))
				s.need(left == 0, "%d of %d changes came too late", left, changes)
				bound := s.mourning(changes) + leaderless
				s.need(taken <= bound, "a dead holder keeps its name for %d ms with %d changes of leader: the bound is %d ms, of which nobody led for %d",
					taken/millisecond, changes, bound/millisecond, leaderless/millisecond)
				t.Logf("%d changes: %d ms, bound %d ms", changes, taken/millisecond, bound/millisecond)
			}, restartLeases)
		})
	}
}

func TestProtocol18LeadersFasterThanASecondKeepNobodyAlive(t *testing.T) {
	play(t, 2, func(s *script) {
		taken, leaderless, _ := s.mourn(10*second, 100, 300*millisecond)
		bound := s.mourning(20) + leaderless
		s.need(taken <= bound, "a dead holder keeps its name for %d ms, and the bound with 20 changes is %d ms", taken/millisecond, bound/millisecond)
		t.Logf("%d ms, bound %d ms", taken/millisecond, bound/millisecond)
	}, restartLeases)
}

// extremes gives the holder the slowest clock and all leaders the fastest, within
// what is promised: there nothing is to spare.
func (s *script) extremes() (a, b *client, h *hold) {
	a, b = s.clients[0], s.clients[1]
	a.clock.rate = 900
	for _, n := range s.nodes {
		n.clock.rate = 1100
	}
	s.renewal(a) // the offsets jump with the rates
	s.renewal(a)
	s.hold(a, "l0")
	return a, b, s.line(b, "l0")
}

func TestProtocol19MarginsCoverRatesWithinTenPercent(t *testing.T) {
	play(t, 2, func(s *script) {
		a, _, h := s.extremes()
		s.renewal(a)
		s.net.isolate(a.at, true)
		s.waitFor(s.mourning(0), "the next grant", func() bool { return h.token != 0 })
	}, thinMargin)
}

func TestProtocol20StampIsReadAfterTheLastCommandWasTaken(t *testing.T) {
	play(t, 2, func(s *script) {
		a, _, h := s.extremes()
		s.faults.stalls = 1 // between the reading of the clock and the queue, if anything
		s.renewal(a)
		s.net.isolate(a.at, true)
		s.faults.stalls = 1 << 30
		s.waitFor(s.mourning(1)+5*second, "the next grant", func() bool { return h.token != 0 })
	}, staleNow)
}

func TestProtocol20AnswerCountsForTheRenewalThatItAnswers(t *testing.T) {
	play(t, 2, func(s *script) {
		a, _, h := s.extremes()
		s.renewal(a)
		sent := false
		s.net.rule = func(m message) (f fate) {
			switch {
			case m.from == a.at && m.class == ofRequest:
				f.lost, sent = sent, true // one renewal gets through
			case m.to == a.at && m.class == ofAnswer:
				f.delay = 350 * millisecond // and its answer has a long way
			}
			return f
		}
		s.wait("the next grant", func() bool { return h.token != 0 })
	}, beliefFromLastSend, beliefFromAnswer)
}

func TestProtocol20OfficeIsBasedAnew(t *testing.T) {
	play(t, 2, func(s *script) {
		a, _, h := s.extremes()
		first := s.leader()
		for _, n := range s.others(first) {
			n.clock.rate = 900
		}
		s.elect()
		s.pass(40 * second) // its own clock has run ahead of the cluster's by 8 s meanwhile
		s.renewal(a)
		s.leader().rep.Transfer(first.id)
		s.leader().wake()
		s.wait("the first leader", func() bool { return s.leader() == first })
		s.pass(second)
		s.need(a.believes("l0") != nil, "the holder has lost its lock")
		s.net.isolate(a.at, true)
		s.waitFor(s.mourning(1), "the next grant", func() bool { return h.token != 0 })
	})
}

func TestProtocol22DelayOfALockEndsByItself(t *testing.T) {
	play(t, 2, func(s *script) {
		a, b := s.clients[0], s.clients[1]
		h := s.request(a, &command.Acquire{Space: command.SpaceLock, Name: "l0", LockDelay: 700 * millisecond})
		s.wait("the grant", func() bool { return h.token != 0 })
		next := s.line(b, "l0")
		s.faults.stopClient(a, false, 1000*second)
		old := a.session.id
		s.waitFor(s.mourning(0), "the end of the session", func() bool {
			return s.check.machine.Query(&command.Query{Kind: command.QuerySession, Session: old}).Code == command.NoSession
		})
		expired := s.now
		s.waitFor(700*millisecond+second, "the grant after the delay", func() bool { return next.token != 0 })
		s.need(s.now-expired >= 600*millisecond, "the delay of 700 ms took %d ms", (s.now-expired)/millisecond)
	})
}

func TestProtocol23WaiterThatIsOverdueAtItsTurnIsGranted(t *testing.T) {
	play(t, 3, func(s *script) {
		a, w, last := s.clients[0], s.clients[1], s.clients[2]
		held := s.hold(a, "l0")
		wait := s.line(w, "l0")
		next := s.line(last, "l0")
		s.renewal(w)
		s.net.isolate(w.at, true)
		// The release comes while the leader stands still, and the waiter's deadline
		// passes: both are in one entry, the release before the Expire.
		s.pass(s.faults.ttl*11/10 - 100*millisecond)
		s.faults.stop(s.leader(), false, 250*millisecond)
		s.pass(50 * millisecond)
		a.release(held)
		s.waitFor(s.mourning(0), "the grant to the one behind", func() bool { return next.token != 0 })
		s.need(next.token == 3, "the overdue waiter was passed over: the one behind it has token %d", next.token)
		s.need(wait.token == 0 && w.believes("l0") == nil, "the owner of an overdue session believes")
	})
}

func TestProtocol24LostSessionIsNotRenewed(t *testing.T) {
	play(t, 2, func(s *script) {
		a, b := s.clients[0], s.clients[1]
		h := s.hold(a, "l0")
		next := s.line(b, "l0")
		old := a.session.id
		s.renewal(a)
		down := s.others(s.leader())
		for _, n := range down { // nobody leads, and the cluster clock stands
			n.kill()
		}
		s.pass(s.faults.ttl)
		s.need(!a.valid() && a.session.id == 0, "the session outlived its lease")
		for _, n := range down {
			n.start()
		}
		s.waitFor(5*second, "new sessions", func() bool { return a.valid() && b.valid() })
		s.need(a.session.id != old, "session %x came back", uint64(old))
		s.need(a.believes("l0") == nil && h.token != 0, "a lost hold came back")
		if next.token == 0 {
			next = s.line(b, "l0")
		}
		s.waitFor(s.mourning(1), "the grant to another", func() bool { return next.token != 0 })
	}, renewAfterLoss)
}
