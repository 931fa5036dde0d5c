package sim

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// Each attempt to transfer leadership postpones Raft's quorum check, so the autopilot runs while the
// leader already counts the other voters as dead.
func TestALeaderThatHearsOnlyStandbysReplacesNoVoter(t *testing.T) {
	act := func(s *script) {
		s.wait("a standby", func() bool { return len(s.check.group.Conf().GetLearners()) > 0 })
		s.pass(3 * second)
		s.wait("a leader", func() bool { return s.leader() != nil })
		leader := s.leader()
		unheard := slices.DeleteFunc(s.others(leader), func(n *node) bool { return !slices.Contains(s.check.group.Conf().GetVoters(), n.id) })
		for _, n := range unheard {
			s.net.isolate(n.at, true)
		}
		s.pass(electionTicks * s.tick)
		for i := range 2 * electionTicks {
			leader.rep.Transfer(unheard[i%len(unheard)].id)
			s.pass(s.tick)
		}
	}
	caught := 0
	for seed := range uint64(8) {
		require.NoError(t, stage(t, Config{Seed: seed, Seats: true}, act))
		if err := stage(t, Config{Seed: seed, Seats: true, mutant: deafToQuorum}, act); err != nil {
			t.Logf("seed %d: %v", seed, err)
			require.ErrorContains(t, err, "V1")
			caught++
		}
	}
	require.Positive(t, caught, mutantNames[deafToQuorum])
}
