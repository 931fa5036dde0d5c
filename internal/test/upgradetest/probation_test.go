//go:build upgrade && unix

package upgradetest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/version"
)

func TestAnUpgradeAndAFinalizationDuringAProbationKillNoTask(t *testing.T) {
	slow(t)
	everyPreviousRelease(t, func(t *testing.T, r *build) {
		all := r.start(t, 3)
		worker := all[2]
		awaitHeld := func(n int) {
			for range n { // each may wait for a probation
				before := min(worker.number("held"), n-1)
				eventually(t, "another task", func() bool { return worker.number("held") > before })
			}
		}
		all[0].must("submit 4")
		for range 4 { // the fourth crash leads to the long probations
			worker.must("hold")
			awaitHeld(4)
			worker.kill()
			require.NoError(t, worker.start(r))
		}
		worker.must("hold")
		awaitHeld(1)
		for _, p := range all {
			p.leave()
			require.NoError(t, p.start(checkout))
			p.must("ready")
			requireAgreement(t, all)
		}
		worker.must("hold")
		awaitHeld(1)
		all[0].must("finalize")
		awaitVersion(t, all, version.Newest)
		t.Logf("%d of 4 tasks ran at the finalization", worker.number("held"))
		snapshot(t, all[0])
		all[0].restart(checkout)
		awaitHeld(4)
		requireAgreement(t, all)
		require.Contains(t, worker.logged(), "Concurrency or Workers.N")
	})
}
