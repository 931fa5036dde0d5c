package nodetest_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/node"
)

func TestAClusterOfAnyOlderVersionUpgradesInOneStepAndCanRollBackUntilThen(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for old := version.First; old < version.Newest; old++ {
		t.Run(fmt.Sprint("from ", old), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				u := startAtLevels(t, []int{old, old, old, old})
				u.restartAt(version.Newest, 0, 1, 2, 3)
				u.restartAt(old, 2)
				time.Sleep(2 * upgradeWait)
				u.requireVersion(old)

				u.restartAt(version.Newest, 2)
				for began := time.Now(); u.status(0).ClusterVersion == old; time.Sleep(100 * time.Millisecond) {
					require.Less(t, time.Since(began), 2*upgradeWait)
				}
				require.Equal(t, version.Newest, u.status(0).ClusterVersion)

				u.Crash(3)
				require.NoError(t, u.BeginAt(t.Context(), 3, old))
				require.ErrorIs(t, u.Node(3).Ready(u.ctx()), node.ErrRefused)
			})
		})
	}
}

// The result must not depend on the build of the leader: one of level 2 would go to version 2.
func TestANewClusterOfMixedBuildsStartsAtTheVersionThatAllSupport(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for older := range 3 {
		synctest.Test(t, func(t *testing.T) {
			levels := []int{3, 3, 3}
			levels[older] = 2
			u := startAtLevels(t, levels)
			u.requireVersion(2)

			// From here on it is an upgrade, with time to roll back.
			u.restartAt(3, older)
			time.Sleep(upgradeWait / 2)
			u.requireVersion(2)
			time.Sleep(upgradeWait)
			u.requireVersion(3)
		})
	}
}

func TestEachVersionHasAWaitOfItsOwn(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		u := startAtLevels(t, []int{3, 3, 3, 1})
		u.restartAt(2, 3)
		time.Sleep(upgradeWait + 5*time.Second)
		u.requireVersion(2)

		var refusal *consensus.VersionError
		require.ErrorAs(t, u.Node(0).Admin().Finalize(u.ctx()), &refusal)
		require.ErrorContains(t, refusal, "cluster version 3 is required, but the cluster is at version 2: n3 has build level 2")

		u.restartAt(3, 3)
		time.Sleep(upgradeWait / 2)
		u.requireVersion(2)
		time.Sleep(upgradeWait)
		u.requireVersion(3)
	})
}
