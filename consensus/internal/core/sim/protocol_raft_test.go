package sim

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/command"
)

// These scripts force the schedules that clatter's changes to Raft must survive. Package planted
// requires them to fail when those changes are broken.

func playOn(t *testing.T, nodes, clients int, act func(s *script)) {
	for seed := range uint64(3) {
		require.NoError(t, stage(t, Config{Seed: seed, nodes: nodes, people: clients}, act), "seed %d", seed)
	}
}

// moveLeader transfers leadership to a node.
func (s *script) moveLeader(to *node) {
	s.wait("the transfer", func() bool {
		from := s.leader()
		if from != nil && from != to {
			from.rep.Transfer(to.id)
			from.wake()
		}
		return from == to
	})
}

func TestTwoStrandedVotersOfFiveServeNoStaleRead(t *testing.T) {
	playOn(t, 5, 2, func(s *script) {
		old, reader, writer := s.leader(), s.clients[0], s.clients[1]
		follower := s.others(old)[0]
		s.wait("the follower", func() bool { return follower.lead == old.id })
		s.faults.strand(old, follower, reader)
		s.wait("another leader", func() bool { return s.leader() != old })
		s.renewal(writer)
		s.wait("a session", writer.valid)
		writer.add()
		s.wait("the write", func() bool { return s.check.counted == 1 })
		for range 20 {
			reader.lead = follower.at
			reader.total()
			s.pass(10 * millisecond)
		}
		s.need(old.rep.Serving() && follower.lead == old.id && follower.reads.round > 0, "no read reached the deposed leader")
	})
}

// The request shows that the follower was in the leader's earlier term, which says nothing about
// a quorum in the current one.
func TestAReadRequestOfAnEarlierTermNeedsHeartbeats(t *testing.T) {
	playOn(t, 3, 0, func(s *script) {
		leader := s.leader()
		follower := s.others(leader)[0]
		confirms := func(term uint64) bool {
			s.need(leader.rep.Step(&raftpb.Message{
				Type: raftpb.MsgReadIndex.Enum(), From: new(follower.id), To: new(leader.id), LogTerm: new(term),
				Entries: []*raftpb.Entry{{Data: follower.reads.id(follower)}},
			}) == nil, "the request is refused")
			before := s.stats.Reads
			follower.reads.running, follower.reads.batch = true, []request{{query: &command.Query{Kind: command.QueryCounter, Name: "n"}}}
			s.pass(3 * s.tick)
			return s.stats.Reads > before
		}
		earlier := leader.rep.Term()
		s.moveLeader(follower)
		s.moveLeader(leader)
		s.pass(5 * s.tick)
		s.net.deafen(leader.at, true)
		s.need(!confirms(earlier), "a request of term %d is confirmed in term %d without a quorum", earlier, leader.rep.Term())
		s.need(confirms(leader.rep.Term()), "a request of the current term needs heartbeats")
	})
}

func TestASnapshotThatOutlastsAnElectionIsInstalled(t *testing.T) {
	playOn(t, 3, 1, func(s *script) {
		old := s.leader()
		late, next := s.others(old)[0], s.others(old)[1]
		s.short = true
		s.calm = true // no slow applies
		s.net.isolate(late.at, true)
		for range 8 { // more than one segment
			done := false
			s.clients[0].put("k", string(make([]byte, segmentBytes/4)), func() { done = true })
			s.wait("a write", func() bool { return done })
		}
		s.pass(5 * s.tick)
		old.save()
		next.save()
		s.net.rule = func(m message) fate { return fate{lost: m.class == ofSnapshot && m.from == next.at} }
		s.net.heal(false)
		s.wait("the first offer", func() bool { return late.arrival.in != nil })
		s.moveLeader(next)
		s.wait("the new term", func() bool { return late.lead == next.id })
		s.need(s.stats.Installed == 0, "the transfer ended before the election")
		s.waitFor(10*second, "the end of the transfer", func() bool { return s.stats.Installed+s.stats.Unwanted > 0 })
		s.need(s.stats.Installed == 1, "the earlier leader's snapshot is discarded")
	})
}
