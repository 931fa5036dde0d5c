package sim

import (
	"testing"

	"github.com/clatter-go/clatter/consensus/internal/core/replica"
)

func TestLateNodesKeepTheirLeader(t *testing.T) {
	const delay = 600 * millisecond
	for _, size := range []int{3, 5} {
		for _, leaderToo := range []bool{true, false} {
			playOn(t, size, 1, func(s *script) {
				leader := s.leader()
				s.calm = true
				term := leader.rep.Term()
				for _, n := range s.nodes {
					if n != leader || leaderToo {
						n.host = busyHost{delay: delay, measured: delay}
					}
				}
				s.pass(10 * second)
				s.need(leader.rep.Serving() && leader.rep.Term() == term, "%d voters: %s", size, leader.standing())
			})
		}
	}
}

// The follower claims the longest delay there is, and the leader is heard but hears nothing.
func TestAFalseDelayPostponesAnElectionOnlyByItsLimit(t *testing.T) {
	playOn(t, 3, 1, func(s *script) {
		old := s.leader()
		s.calm = true
		s.others(old)[0].host.measured = 100 * replica.MaxDelay
		s.pass(second)
		s.net.deafen(old.at, true)
		s.pass(4*replica.MaxDelay + 2*second)
		next := s.leader()
		s.need(next != old && !old.rep.Serving(), "%s", old.standing())
	})
}
