package voter

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/forming"
)

func TestTheFirstTermBindsAReplicaToItsGroup(t *testing.T) {
	first := forming.NextEpoch(0, 1)
	terms := []uint64{2, forming.FirstTerm(first), forming.FirstTerm(forming.NextEpoch(0, 2)), forming.FirstTerm(forming.NextEpoch(first, 1))}
	for _, own := range terms {
		v := &Voter{env: &env{hint: new(protocol.LeaderHint)}}
		require.True(t, v.ofGroup(own))
		for _, term := range terms {
			require.Equal(t, term == own, v.ofGroup(term+1), "term %d at a replica that began with %d", term+1, own)
		}
	}
}
