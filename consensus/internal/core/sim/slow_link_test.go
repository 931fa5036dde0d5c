package sim

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// slowAppends delivers the appends to a node in order, at a number of bytes a second. Heartbeats
// overtake them, as they do on their own stream. The result counts the copies of each entry.
func (s *script) slowAppends(to *node, rate uint64) (copies map[uint64]int) {
	copies = map[uint64]int{}
	var free uint64 // when the link has sent all that is queued
	s.net.rule = func(m message) fate {
		if m.to != to.at || m.raft.GetType() != raftpb.MsgApp || s.net.links[m.from][m.to].blocked {
			return fate{}
		}
		free = max(free, s.now) + usualDelay
		for _, e := range m.raft.GetEntries() {
			copies[e.GetIndex()]++
			free += uint64(len(e.GetData())) * second / rate
		}
		return fate{delay: free - s.now}
	}
	return copies
}

func TestAFailoverSendsASlowFollowerEachEntryOnce(t *testing.T) {
	playOn(t, 3, 1, func(s *script) {
		old := s.leader()
		behind, next := s.others(old)[0], s.others(old)[1]
		s.calm = true
		s.net.isolate(behind.at, true)
		for range 4 {
			done := false
			s.clients[0].put("k", string(make([]byte, 1000)), func() { done = true })
			s.wait("a write", func() bool { return done })
		}
		s.net.heal(false)
		s.net.isolate(old.at, true)
		copies := s.slowAppends(behind, 4000)
		s.wait("the next leader", func() bool { return s.leader() == next })
		s.need(len(copies) > 4, "the follower did not lag")
		for index, n := range copies {
			// The first entry of the term also goes with the probe that the follower rejects.
			s.need(n <= 2, "entry %d was sent %d times", index, n)
		}
	})
}
