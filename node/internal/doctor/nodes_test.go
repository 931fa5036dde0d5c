package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/machine"
)

func TestAReplicaThatPanicsInAnEntryIsNotToldToRestart(t *testing.T) {
	t.Parallel()
	bug := &machine.PanicError{Index: 7, Operation: "submit", Cause: "runtime error"}
	e := healthyExamination()
	e.views[1].Err = bug.Error()
	require.Regexp(t, "a bug in clatter, and a restart will not help.* have a quorum", e.diagnose()[0].Action)
	e.NoQuorum = consensus.ErrNoQuorum
	require.Regexp(t, "a bug in clatter, and a restart will not help.*'clatter recover --help'", e.failedReplicaAdvice(e.views[1]))
}

func TestAReplicaWithoutADirectoryIsNotToldToKeepIt(t *testing.T) {
	t.Parallel()
	e := healthyExamination()
	e.views[1].Err = (&machine.PanicError{Index: 7, Operation: "submit", Cause: "runtime error"}).Error()
	e.views[1].Memory.NoDir = true
	require.Contains(t, e.diagnose()[0].Action, "without-disks.md#when-all-replicas-fail")
	require.NotContains(t, e.diagnose()[0].Action, "Keep the directory")
}
