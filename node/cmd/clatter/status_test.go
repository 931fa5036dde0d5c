package main

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/doctor"
)

func TestStatusCallsTwoVotersDegraded(t *testing.T) {
	t.Parallel()
	var s doctor.Survey
	for i, want := range []string{healthOK, healthDegraded, healthOK, healthOK, healthOK} {
		s.Members, s.Raft.Tolerates = append(s.Members, doctor.Member{Role: doctor.RoleVoter}), i/2
		require.Equal(t, want, summarize(&s, "c").Health, "%d voters", i+1)
	}
}

func TestStatusListsTheVotersThatRestartedEmpty(t *testing.T) {
	t.Parallel()
	s := doctor.Survey{NoQuorum: consensus.ErrNoQuorum, Raft: node.Status{Superseded: []string{"n1", "n2"}}}
	require.Regexp(t, "Restarted empty.*n1.*n2", fmt.Sprint(summarize(&s, "c").table()))
}
