package doctor

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/membership"
)

func TestDoctorNamesAnEmptyDirectoryOnlyForDamageBesideAQuorum(t *testing.T) {
	t.Parallel()
	const damaged = "1.wal is damaged at byte 7"
	for _, c := range []struct {
		cause          string
		quorum, allows bool
	}{{damaged, true, true}, {damaged, false, false}, {"input/output error", true, false}} {
		e := healthyExamination()
		if e.views[1].Err = c.cause; !c.quorum {
			e.NoQuorum, e.views[2].Err = consensus.ErrNoQuorum, c.cause
		}
		said := fmt.Sprint(e.diagnose())
		require.Contains(t, said, "restart the node on the same directory")
		if c.allows {
			require.Contains(t, said, "empty")
		} else {
			require.NotContains(t, said, "empty")
		}
	}
}

func TestDoctorReportsARefusalFromBothSidesAndNotAsALostVoter(t *testing.T) {
	t.Parallel()
	refused := healthyExamination()
	refused.NoQuorum, refused.Members[1].State, refused.Members[2].State = consensus.ErrNoQuorum, membership.StateFailed, membership.StateFailed
	refused.views[0].NotReady = "ready: no quorum (refused: the nodes at [10.0.0.2:1] have another Secret): context deadline exceeded"

	refusing := healthyExamination()
	refusing.Members[2].State, refusing.Members[2].Addr = membership.StateFailed, "10.0.0.3:1"
	refusing.refused = map[string]string{"c": unknownDifference}
	refusing.views[0].Refused = []string{"10.0.0.3:1"}

	for _, e := range []*examination{refused, refusing} {
		findings := e.diagnose()
		require.Len(t, findings, 1)
		require.Equal(t, "refused", findings[0].Check)
		require.NotContains(t, fmt.Sprint(findings), "recover")
	}
}

func TestDoctorCountsAStoppedVoterBeforeTheLeaderMissesIt(t *testing.T) {
	t.Parallel()
	e := healthyExamination()
	e.Members[2].State = membership.StateFailed
	require.Contains(t, e.diagnose()[0].Problem, "c is down. The cluster tolerates 0 more failures.")

	e = healthyExamination()
	e.Members[2].State, e.Members[3].Role, e.Raft.Tolerates = membership.StateFailed, RoleVoter, 2
	e.Members = append(e.Members, e.Members[3])
	e.Members[4].Name = "e"
	require.Contains(t, e.diagnose()[0].Problem, "c is down. The cluster tolerates 1 more failure.")
}

func TestDoctorNamesAStoppedVoterBesideABlockedOne(t *testing.T) {
	t.Parallel()
	e := healthyExamination()
	e.NoQuorum, e.Members[0].State, e.views[2].Raft.StorageBlocked = consensus.ErrNoQuorum, membership.StateFailed, "too many open files"
	require.Contains(t, e.diagnose()[0].Problem, "a is down or without a log, and c is unable to write")
}

func TestDoctorAdvisesNoRecoveryWhileItDoesNotKnowTheVoters(t *testing.T) {
	t.Parallel()
	e := healthyExamination()
	e.NoQuorum, e.guessed = consensus.ErrNoQuorum, true
	for i := 1; i < len(e.Members); i++ {
		e.Members[i].State = membership.StateFailed
	}
	findings := e.diagnose()
	require.Len(t, findings, 2)
	require.Contains(t, findings[0].Action, "Start every stopped node")
	require.NotContains(t, findings[0].Action, "recover")
	require.Equal(t, "d is listed as failed. Voters may be among them.", findings[1].Problem)
}
