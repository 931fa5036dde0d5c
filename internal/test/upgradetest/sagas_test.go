//go:build upgrade && unix

package upgradetest

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSagaRunsSurviveWorkersOfBothBuilds(t *testing.T) {
	slow(t)
	all := startCluster(t, []*build{releases[1], releases[1], checkout})
	old, oldWorker, current := all[0], all[1], all[2]
	current.must("saga start:signaled")
	current.must("saga signal:signaled")
	current.must("saga start:aborted")

	oldWorker.must("saga work")
	eventually(t, "the released worker refuses the run and rewrites its record", func() bool {
		return strings.Contains(old.must("saga get:signaled"), "running [] waiting for a worker")
	})
	old.must("saga start:signaled") // a repeat
	old.must("saga abort:aborted")
	require.Contains(t, current.must("saga wait:aborted"), "undone [-]")
	oldWorker.leave()

	old.must("saga start:released")
	current.must("saga signal:released")
	current.must("saga work")
	require.Contains(t, old.must("saga wait:signaled"), "done [++]")
	require.Contains(t, old.must("saga wait:released"), "done [++]")
}
