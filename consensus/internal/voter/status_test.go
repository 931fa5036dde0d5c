package voter

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/command"
)

// The machine calls d a voter as soon as the first step of the change is applied. Whoever
// then takes c for replaced, and stops b, has stopped the cluster.
func TestAVoterThatIsBeingReplacedStillCounts(t *testing.T) {
	v := &Voter{id: 1}
	v.seats.Store(&Members{All: []command.Seat{
		{ID: 1, Name: "a", Voter: true}, {ID: 2, Name: "b", Voter: true}, {ID: 3, Name: "c"}, {ID: 4, Name: "d", Voter: true}, {ID: 5, Name: "e"},
	}})
	v.conf.Store(&raftpb.ConfState{Voters: []uint64{1, 2, 4}, VotersOutgoing: []uint64{1, 2, 3}, LearnersNext: []uint64{3}, Learners: []uint64{5}})
	require.Equal(t, []string{"a", "b", "c", "d"}, v.VoterNames())
	require.Equal(t, []string{"e"}, v.StandbyNames())
	require.Equal(t, [][]string{{"a", "b", "d"}, {"a", "b", "c"}}, v.Configurations())

	v.conf.Store(&raftpb.ConfState{Voters: []uint64{1, 2, 4}, Learners: []uint64{3, 5}})
	require.Equal(t, []string{"a", "b", "d"}, v.VoterNames())
	require.Len(t, v.Configurations(), 1)
}
