package fleettest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
)

// In these tests a fleet loses voters, and must return with its state and without a second holder of a lock.

// foundAlone lets a single voter bootstrap.
func foundAlone(cfg *node.Config) {
	if cfg.FoundAlone = !cfg.NonVoter; cfg.NonVoter {
		cfg.Expect = 0
	}
}

func TestAStoreThatListsNothingIsNotTakenForEmpty(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	simulate(t, 1, setup{idle: true, size: 1, list: service, store: true, configure: foundAlone}, func(f *fleet) {
		first := f.serving(f.start(f.newSpecs(1, false)...)...)
		f.write(first[0], "history")
		f.stop(sigterm, first...)
		f.bucket.inject(storeFault{failure: listsNothing, until: time.Now().Add(20 * time.Second)})
		next := f.start(specsOf(first...)...)
		time.Sleep(15 * time.Second)
		require.ErrorContains(f.t, next[0].ready(), "does not list")
		f.requireValue("history", next...)
	})
}

func TestANewClusterOutwaitsALockThatItsBackupLacks(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	simulate(t, 1, setup{idle: true, size: 1, list: service, store: true, configure: func(cfg *node.Config) {
		foundAlone(cfg)
		cfg.SessionTTL = 45 * time.Second
		cfg.Backups.Interval = time.Hour
	}}, func(f *fleet) {
		voter := f.serving(f.start(f.newSpecs(1, false)...)...)
		worker := f.serving(f.start(f.newSpecs(1, true)...)...)
		time.Sleep(5 * time.Second) // the only backup is written
		first := f.hold(worker[0])
		f.stop(sigkill, voter...)
		unlist(voter...)
		f.hold(f.serving(f.start(f.newSpecs(1, false)...)...)[0])
		require.False(f.t, first.Valid(), "two holders")
	})
}

// The seeds cannot reach the unlisted members, so they bootstrap, and then find the store in use.
func TestSeedsThatWaitForTheStoreJoinTheClusterThatUsesIt(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	partialFleet(t, true, func(f *fleet, listed, unlisted []*pod) {
		f.stop(sigterm, listed...)
		f.net.Partition(addresses(listed), addresses(unlisted))
		f.start(specsOf(listed...)...)
		time.Sleep(20 * time.Second)
		require.True(f.t, f.logged("a running cluster with the leader"))
		f.net.Heal()
		f.requireValue("history", f.pods...)
	})
}

// The pod gives up sooner than the list of seeds becomes old enough to count as complete.
func TestAPodThatKeepsRestartingDoesNotPreventAReforming(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	simulate(t, 1, setup{idle: true, size: 3, list: service, joinComplete: true}, func(f *fleet) {
		pods := f.serving(f.start(f.newSpecs(3, false)...)...)
		f.write(pods[2], "history")
		time.Sleep(time.Second)
		f.stop(sigkill, pods[:2]...)
		unlist(pods[:2]...)
		impatient := f.start(f.newSpecs(2, false)...)[0]
		time.Sleep(25 * time.Second)
		for restarts := 0; impatient.ready() != nil; restarts++ {
			require.Less(f.t, restarts, 4, "%v", impatient.ready())
			f.stop(sigkill, impatient)
			impatient = f.start(impatient.podSpec)[0]
			time.Sleep(25 * time.Second)
		}
		f.requireValue("history", impatient)
	})
}
