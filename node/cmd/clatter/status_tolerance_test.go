package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/doctor"
)

func TestStatusDoesNotRelyOnAVoterThatItListsAsDown(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ voters, down, reported, want int }{
		{voters: 3, down: 0, reported: 1, want: 1},
		{voters: 3, down: 1, reported: 1, want: 0},
		{voters: 3, down: 2, reported: 1, want: 0},
		{voters: 5, down: 1, reported: 2, want: 1},
		{voters: 5, down: 1, reported: 1, want: 1},
		{voters: 5, down: 1, reported: 0, want: 0},
	} {
		failed := membership.Member{State: membership.StateFailed}
		s := doctor.Survey{
			Raft:    node.Status{Tolerates: c.reported},
			Members: []doctor.Member{{Member: failed, Role: doctor.RoleStandby}},
		}
		for i := range c.voters {
			voter := doctor.Member{Role: doctor.RoleVoter}
			if i < c.down {
				voter.Member = failed
			}
			s.Members = append(s.Members, voter)
		}

		require.Equal(t, c.want, summarize(&s, "c").Tolerates, "%+v", c)
	}
}
