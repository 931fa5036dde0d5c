package sim

import (
	"fmt"
	"testing"

	"github.com/clatter-go/clatter/internal/command"
)

func TestProtocol03HolderThatSleptBelievesNothing(t *testing.T) {
	play(t, 2, func(s *script) {
		a, b := s.clients[0], s.clients[1]
		s.hold(a, "l0")
		h := s.line(b, "l0")
		s.renewal(a)
		s.faults.stopClient(a, true, 60*second)
		s.wait("the next grant", func() bool { return h.token != 0 })
		s.pass(5 * second)
		s.need(a.believes("l0") == nil, "the sleeper believes while it sleeps")
		a.resume()
		s.need(!a.valid() && a.believes("l0") == nil, "the sleeper believes when it wakes")
		s.need(b.believes("l0") == h, "the next holder does not believe")
	}, clockStopsInSuspend)
}

func TestProtocol08HungDiskOfALeaderThatIsReadFromCostsItTheOffice(t *testing.T) {
	play(t, 1, func(s *script) {
		old := s.leader()
		followers := s.others(old)
		transferee, reader := followers[0], followers[1]
		s.renewal(s.clients[0])
		old.hung = true
		s.clients[0].add()
		s.pass(s.stalled() - 40*millisecond)
		// The one to whom the leader would hand over hears nothing from it; the other
		// one is asked by readers, and asks the leader. So is the leader, whose own rounds are heartbeats.
		s.net.block(old.at, transferee.at, true)
		var read func()
		read = func() {
			for _, n := range []*node{reader, old} {
				n.ask(request{client: s.clients[0], call: 1 << 40, query: &command.Query{Kind: command.QueryCounter, Name: "n"}})
			}
			s.after(100*millisecond, read)
		}
		read()
		s.waitFor(5*second, "another leader", func() bool { return s.leader() != nil && s.leader() != old })
		s.waitFor(5*second, "the write", func() bool { return s.count() == 1 })
	}, noWatchdog, quietTicksOnly)
}

func TestProtocol10LateCopyOfAWriteUndoesNothing(t *testing.T) {
	play(t, 2, func(s *script) {
		a, b := s.clients[0], s.clients[1]
		s.net.rule = func(m message) (f fate) { // the first copy stands in a queue
			if m.from == a.at && m.class == ofRequest {
				s.net.rule, f.delay = nil, second
			}
			return f
		}
		one, two := false, false
		a.put("k", "v1", func() { one = true })
		s.wait("the first write", func() bool { return one })
		b.put("k", "v2", func() { two = true })
		s.wait("the second write", func() bool { return two })
		s.pass(2 * second)
		s.need(fmt.Sprint(s.values("k")) == "[v1 v2]", "%q has been %v", "k", s.values("k"))
	}, noDedup)
}

func TestProtocol11CancelOvertakesItsLock(t *testing.T) {
	play(t, 2, func(s *script) {
		a, b := s.clients[0], s.clients[1]
		s.net.rule = func(m message) (f fate) {
			if m.from == a.at && m.class == ofRequest {
				s.net.rule, f.delay = nil, second
			}
			return f
		}
		h := a.enter(&command.Acquire{Space: command.SpaceLock, Name: "l0"})
		a.cancel(h)
		s.wait("the cancel", func() bool { return a.session.holds["l0"] == nil })
		s.pass(2 * second)
		s.need(s.committed(a, h), "the late copy did not arrive")
		s.need(s.holder("l0") == 0, "session %x holds a lock that nobody waits for", uint64(s.holder("l0")))
		s.hold(b, "l0")
	}, cancelForgets)
}

func TestProtocol11CancelIsRepeatedUntilItIsAnswered(t *testing.T) {
	play(t, 2, func(s *script) {
		a, b := s.clients[0], s.clients[1]
		held := s.hold(b, "l0")
		h := s.line(a, "l0")
		s.net.block(a.at, s.leader().at, true)
		a.cancel(h)
		s.pass(500 * millisecond)
		b.release(held)
		s.waitFor(2*second, "the unwanted grant", func() bool { return s.holder("l0") == a.session.id })
		s.net.heal(false)
		s.waitFor(5*second, "the name to be free", func() bool { return s.holder("l0") == 0 })
		s.need(h.token == 0, "the canceller believes")
	})
}

func TestProtocol15LostNoticeOfAGrantIsAskedFor(t *testing.T) {
	play(t, 2, func(s *script) {
		a, b := s.clients[0], s.clients[1]
		held := s.hold(a, "l0")
		h := s.line(b, "l0")
		s.net.rule = func(m message) fate { return fate{lost: m.class == ofNotice} }
		a.release(held)
		s.waitFor(s.faults.ttl, "the grant", func() bool { return b.believes("l0") == h })
	}, deafToCounters)
}

func TestProtocol15LostNoticesOfClaimsAreAskedFor(t *testing.T) {
	play(t, 2, func(s *script) {
		a, b := s.clients[0], s.clients[1]
		s.calm = true // every attempt is the last one
		b.close()
		s.wait("a session that takes tasks", b.valid)
		lost := 0
		s.net.rule = func(m message) fate { // every other notice, so that counting those that came is not enough
			if m.class == ofNotice {
				lost++
			}
			return fate{lost: m.class == ofNotice && lost%2 == 1}
		}
		for range 4 {
			a.submit()
			s.pass(50 * millisecond)
			b.want()
			s.pass(100 * millisecond)
		}
		s.waitFor(3*s.faults.ttl, "the end of all tasks", func() bool {
			b.want()
			return len(s.check.tasks) > 0 && s.check.undone() == 0
		})
		s.need(lost > 1, "no notice was lost")
	}, deafToCounters)
}

func TestProtocol16DeposedLeaderRenewsNothing(t *testing.T) {
	play(t, 2, func(s *script) {
		a, b := s.clients[0], s.clients[1]
		s.hold(a, "l0")
		h := s.line(b, "l0")
		// The leader stays alone with the holder, and its ticker is dead: it never
		// finds out.
		old := s.leader()
		old.timeless = true
		for _, n := range s.others(old) {
			s.net.block(old.at, n.at, true)
			s.net.block(n.at, old.at, true)
			s.net.block(a.at, n.at, true)
		}
		s.net.block(b.at, old.at, true)
		s.wait("the next grant", func() bool { return h.token != 0 })
		s.need(old.rep.Serving(), "the old leader has noticed, and the script shows nothing")
	}, renewInMemory)
}

func TestAFullDiskAcknowledgesNothing(t *testing.T) {
	play(t, 1, func(s *script) {
		a, old := s.clients[0], s.leader()
		for _, n := range s.others(old) {
			n.disk.Room(n.disk.Used())
		}
		begun, answered := 0, 0
		for range 40 {
			a.put(fmt.Sprint("big", begun), string(make([]byte, 1000)), func() { answered++ })
			begun++
			s.pass(20 * millisecond)
		}
		s.pass(300 * millisecond)
		s.need(s.stats.Full > 0 && answered > 0, "the disks are not full: %d writes are answered", answered)
		for _, n := range s.nodes {
			n.lose()
		}
		old.lost = true
		for _, n := range s.others(old) {
			n.disk.Room(1 << 40)
			n.start()
		}
		s.wait("another leader", func() bool { return s.leader() != nil })
		s.pass(second) // what was acknowledged is compared as they apply it
	}, fullAcks)
}

func TestProtocol25LostAnswersAreAskedForUnderTheSameSequence(t *testing.T) {
	play(t, 1, func(s *script) {
		a, old := s.clients[0], s.leader()
		s.net.rule = func(m message) fate { return fate{lost: m.to == a.at && m.class == ofAnswer} }
		a.add()
		s.wait("the addition", func() bool { return s.count() == 1 })
		old.kill()
		s.net.rule = nil
		s.wait("the answer", func() bool { return s.check.counted > 0 })
		s.need(s.check.counted == 1 && s.count() == 1, "one addition counts as %d, and is answered %d", s.count(), s.check.counted)
	}, noDedup)
}

func TestProtocol25StalledCommandHoldsUpNobody(t *testing.T) {
	play(t, 1, func(s *script) {
		a := s.clients[0]
		s.net.rule = func(m message) fate { return fate{lost: m.from == a.at && m.class == ofRequest} }
		a.add()
		stalled := a.calls[a.lastCall]
		delete(a.calls, stalled.id)
		s.net.rule = nil
		for i := range uint64(1000) {
			a.add()
			s.waitFor(5*second, "an addition", func() bool { return s.check.counted == i+1 })
		}
		h := s.hold(a, "l0")
		a.release(h)
		s.wait("the release", func() bool { return a.session.holds["l0"] == nil })
		a.calls[stalled.id] = stalled
		a.try(stalled)
		s.wait("the stalled addition", func() bool { return s.check.counted == 1001 })
	})
}

func TestProtocol25AbandonedCommandIsRefusedWhenItComesLate(t *testing.T) {
	play(t, 1, func(s *script) {
		a := s.clients[0]
		s.net.rule = func(m message) (f fate) {
			if m.from == a.at && m.class == ofRequest {
				s.net.rule, f.delay = nil, second
			}
			return f
		}
		a.add()
		late := a.calls[a.lastCall]
		delete(a.calls, late.id) // its caller has given up
		a.session.settled(late.seq())
		a.add()
		s.wait("the next addition", func() bool { return s.check.counted == 1 })
		s.pass(2 * second)
		s.need(s.count() == 1, "the late copy was carried out: %d", s.count())
	})
}
