package nodetest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
)

func TestAnUpgradeCanBeRolledBackUntilItIsFinalized(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		u := startAtLevels(t, []int{previous, previous, previous, previous})
		u.restartAt(current, 0, 1, 2, 3)
		u.restartAt(previous, 2)
		time.Sleep(2 * upgradeWait)
		u.requireVersion(previous)

		u.restartAt(current, 2)
		for began := time.Now(); u.status(0).ClusterVersion == previous; time.Sleep(100 * time.Millisecond) {
			require.Less(t, time.Since(began), 2*upgradeWait)
		}
		require.Equal(t, current, u.status(0).ClusterVersion)

		u.Crash(3)
		require.NoError(t, u.BeginAt(t.Context(), 3, previous))
		require.ErrorIs(t, u.Node(3).Ready(u.ctx()), node.ErrRefused)
	})
}

// The result must not depend on the build of the leader.
func TestANewClusterOfMixedBuildsStartsAtTheVersionThatAllSupport(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for older := range 3 {
		synctest.Test(t, func(t *testing.T) {
			levels := []int{current, current, current}
			levels[older] = previous
			u := startAtLevels(t, levels)
			u.requireVersion(previous)

			// From here on it is an upgrade, with time to roll back.
			u.restartAt(current, older)
			time.Sleep(upgradeWait / 2)
			u.requireVersion(previous)
			time.Sleep(upgradeWait)
			u.requireVersion(current)
		})
	}
}
