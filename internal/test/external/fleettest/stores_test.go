package fleettest

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/forming"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// In these tests a second cluster uses production's store, or a copy of it.

// production runs a cluster whose backup has the value "old".
func production(t *testing.T, s setup, test func(f *fleet, prod []*pod)) {
	t.Helper()
	testsize.Large(t)
	t.Parallel()
	s.idle, s.list, s.store, s.joinComplete = true, service, true, true
	if s.size == 1 {
		s.configure = foundAlone
	}
	simulate(t, 1, s, func(f *fleet) {
		prod := f.serving(f.start(f.newSpecs(s.size, false)...)...)
		f.write(prod[0], "old")
		time.Sleep(2 * backupInterval)
		test(f, prod)
	})
}

// elsewhere starts a cluster on a separate network, whose clocks are two hours ahead.
func (f *fleet) elsewhere(store *bucket) []*pod {
	seeds, own := f.seeds, f.bucket
	defer func() { f.seeds, f.bucket = seeds, own }()
	f.seeds, f.bucket = &seedList{}, store
	specs := f.newSpecs(f.size, false)
	for i := range specs {
		specs[i].offset = 2 * time.Hour
	}
	f.net.Partition(addresses(f.pods), addrsOf(specs...))
	return f.serving(f.start(specs...)...)
}

// rehearse restores from a copy of the store, uses that cluster, stops it, and returns the copy.
func (f *fleet) rehearse() *bucket {
	copied := f.bucket.copyTo(newBucket())
	trial := f.elsewhere(copied)
	f.write(trial[0], "trial")
	f.stop(sigterm, trial...)
	return copied
}

// deploy replaces each pod once its successor is ready, and stops at a successor that is not.
func (f *fleet) deploy() error {
	for _, old := range slices.Clone(f.pods) {
		if err := f.start(f.newSpecs(1, false)...)[0].process.Load().Ready(f.within(20 * time.Second)); err != nil {
			return err
		}
		time.Sleep(2 * time.Second)
		f.stop(sigterm, old)
		unlist(old)
	}
	return nil
}

func (f *fleet) restartAll() []*pod {
	specs := specsOf(f.pods...)
	f.stop(sigterm, f.pods...)
	return f.start(specs...)
}

func TestADeployOntoTheStoreOfATrialKeepsTheState(t *testing.T) {
	production(t, setup{size: 3}, func(f *fleet, prod []*pod) {
		copied := f.rehearse()
		f.write(prod[0], "new")
		f.bucket = f.bucket.copyTo(copied)
		require.NoError(f.t, f.deploy())
		time.Sleep(20 * time.Second)
		f.requireValue("new", f.pods...)
		require.Contains(f.t, f.report(f.pods[0]).Backups.Conflict, "00000002-")

		f.bucket.moveAway("00000002-")
		time.Sleep(2 * backupInterval)
		require.Empty(f.t, f.report(f.pods[0]).Backups.Conflict)
		f.requireValue("new", f.restartAll()...)
	})
}

func TestATrialThatHasMetProductionNeitherDelaysNorAdmitsItsRestartedNodes(t *testing.T) {
	production(t, setup{size: 1}, func(f *fleet, prod []*pod) {
		trial := f.elsewhere(f.bucket.copyTo(newBucket()))[0]
		f.write(trial, "trial")
		f.net.Heal()
		trial.seeds.set(prod[0].addr, true)
		time.Sleep(20 * time.Second)
		require.Positive(f.t, f.report(trial).OtherClusterNodes)
		trial.seeds.set(prod[0].addr, false)
		time.Sleep(mergeTime)
		f.stop(sigterm, prod...)
		f.requireValue("old", f.start(specsOf(prod...)...)...)
	})
}

func TestAForkedFolderIsNotRestored(t *testing.T) {
	production(t, setup{size: 1}, func(f *fleet, prod []*pod) {
		copied := f.rehearse()
		f.write(prod[0], "new")
		time.Sleep(10 * time.Second)
		f.stop(sigterm, prod...)
		f.bucket = f.bucket.copyTo(copied)
		next := f.start(specsOf(prod...)...)
		time.Sleep(5 * time.Second)
		require.ErrorContains(f.t, next[0].ready(), "has forked")
		f.bucket.moveAway("00000002-")
		f.requireValue("new", next...)
	})
}

func TestAStoreMovesByARollingDeploy(t *testing.T) {
	for _, strict := range []bool{false, true} {
		t.Run(fmt.Sprint("strict=", strict), func(t *testing.T) {
			production(t, setup{size: 3, strict: strict}, func(f *fleet, _ []*pod) {
				f.bucket = f.bucket.copyTo(newBucket())
				require.NoError(f.t, f.deploy())
				f.write(f.pods[0], "new")
				f.requireValue("new", f.restartAll()...)
			})
		})
	}
}

func TestTheStoreIsTakenBackOnlyFromAnUnusedSuccessor(t *testing.T) {
	for _, c := range []struct{ strict, used bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			production(t, setup{size: 1, strict: c.strict}, func(f *fleet, prod []*pod) {
				f.cutFromStore(time.Hour, prod...)
				f.write(prod[0], "unsaved")
				stray := f.elsewhere(f.bucket)
				if !c.used {
					f.stop(sigterm, stray...)
					f.bucket.repair()
					time.Sleep(20 * time.Second)
					f.requireValue("unsaved", f.restartAll()...)
					return
				}
				h := f.hold(stray[0])
				require.NoError(f.t, h.Unlock(f.within(time.Second)))
				f.stop(sigterm, stray...)
				f.requireSuperseded(prod, f.bucket.repair)
				f.requireValue("old", prod...)
				require.Greater(f.t, f.hold(prod[0]).Token(), h.Token())
				time.Sleep(backupInterval)
				require.Contains(f.t, f.report(prod[0]).Backups.Conflict, "conflict-")
				require.False(f.t, f.logged("nothing is lost"))
			})
		})
	}
}

func TestAPausedStateSurvivesACrash(t *testing.T) {
	production(t, setup{size: 1}, func(f *fleet, prod []*pod) {
		f.cutFromStore(time.Hour, prod...)
		f.write(prod[0], "unsaved")
		f.stop(sigkill, f.elsewhere(f.bucket)...)
		f.bucket.repair()
		time.Sleep(8 * time.Second)
		require.ErrorContains(f.t, prod[0].ready(), forming.Paused)
		require.True(f.t, prod[0].process.Load().live())
		f.stop(sigkill, prod...)

		saved := f.bucket.moveAway("conflict-")
		require.Len(f.t, saved, 1)
		next := f.serving(f.start(specsOf(prod...)...)...)
		require.NoError(f.t, next[0].process.Load().Admin().Restore(f.within(time.Minute), bytes.NewReader(saved[0])))
		f.requireValue("unsaved", next...)
	})
}

func TestAClusterThatResumesDeletesTheCopyOfItsPause(t *testing.T) {
	production(t, setup{size: 1}, func(f *fleet, prod []*pod) {
		f.cutFromStore(time.Hour, prod...)
		f.write(prod[0], "unsaved")
		f.stop(sigkill, f.elsewhere(f.bucket)...)
		f.bucket.repair()
		time.Sleep(8 * time.Second)
		require.True(f.t, f.logged("the state of the paused cluster was saved"))
		f.bucket.moveAway("00000002-")
		f.requireValue("unsaved", prod...)
		time.Sleep(3 * backupInterval)
		require.Empty(f.t, f.bucket.moveAway("conflict-"))
	})
}

func TestACompleteListMayHaveASilentAddressOnlyAfterAFinalBackup(t *testing.T) {
	for _, signal := range []stopSignal{sigterm, sigkill} {
		t.Run(string(signal), func(t *testing.T) {
			production(t, setup{size: 3}, func(f *fleet, prod []*pod) {
				f.seeds.set(address(9), true)
				f.stop(signal, prod...)
				next := f.start(specsOf(prod...)...)
				if signal == sigkill {
					time.Sleep(30 * time.Second)
					require.ErrorContains(f.t, next[0].ready(), "remove their pods or addresses")
					f.seeds.set(address(9), false)
				}
				f.requireValue("old", next...)
			})
		})
	}
}

func TestARollbackFromDirectoriesStallsAndCanBeRolledForward(t *testing.T) {
	production(t, setup{size: 3}, func(f *fleet, _ []*pod) {
		f.disks = true
		require.NoError(f.t, f.deploy())
		f.disks = false
		require.ErrorContains(f.t, f.deploy(), "give this node a Dir")
		f.requireValue("old", f.pods[0])
		f.disks = true
		require.NoError(f.t, f.deploy())
		f.requireValue("old", f.pods...)
	})
}

func TestAFleetReturnsAfterItsVotersHaveShrunkToOneWithADirectory(t *testing.T) {
	production(t, setup{size: 3}, func(f *fleet, prod []*pod) {
		f.disks = true
		last := f.serving(f.start(f.newSpecs(1, false)...)...)[0]
		f.roles(1)
		f.stop(sigterm, prod...)
		f.disks = false
		f.serving(f.start(specsOf(prod...)...)...)
		f.stop(sigkill, last)
		f.requireValue("old", f.pods...)
	})
}

func TestAPromotionBringsANewKeyIntoAStrictCluster(t *testing.T) {
	production(t, setup{size: 3, strict: true}, func(f *fleet, prod []*pod) {
		f.cutFromStore(time.Hour, prod...)
		time.Sleep(forming.ClaimSilence)
		next := f.start(f.newSpecs(1, false)...)[0]
		f.roles(1)
		time.Sleep(time.Second)
		require.NoError(f.t, next.process.Load().Admin().Promote(f.within(time.Minute), next.name))
		f.stop(sigterm, prod[0])
		// The leadership moves at random until it reaches the new node.
		require.NoError(f.t, next.process.Load().Ready(f.within(10*time.Minute)))
		f.requireValue("old", next)
	})
}

func TestAnOutageOfATrialsStoreDoesNotEndProduction(t *testing.T) {
	production(t, setup{size: 3}, func(f *fleet, prod []*pod) {
		f.bucket = f.rehearse()
		f.write(prod[0], "new")
		require.NoError(f.t, f.deploy())
		f.cutFromStore(22*time.Second, f.pods...)
		time.Sleep(45 * time.Second)
		f.requireValue("new", f.pods...)
	})
}

func TestAPauseOutlastsTheLeaderAndEndsWithTheDoubt(t *testing.T) {
	for _, signal := range []stopSignal{sigterm, sigkill} {
		t.Run(string(signal), func(t *testing.T) {
			production(t, setup{size: 3}, func(f *fleet, prod []*pod) {
				leader := f.leader()
				f.cutFromStore(time.Hour, prod...)
				f.write(prod[0], "unsaved")
				stray := f.elsewhere(f.bucket)
				f.net.Heal()
				stray[0].seeds.set(leader[0].addr, true)
				time.Sleep(mergeTime)
				f.stop(sigkill, stray...)
				f.stop(signal, leader...)
				time.Sleep(5 * time.Second)
				for _, p := range f.pods {
					require.ErrorContains(f.t, p.ready(), forming.Paused)
				}
				f.bucket.moveAway("00000002-")
				f.bucket.repair()
				f.requireValue("unsaved", f.pods...)
			})
		})
	}
}

func TestANewcomerOnAnotherStoreGivesWay(t *testing.T) {
	production(t, setup{size: 1}, func(f *fleet, prod []*pod) {
		time.Sleep(30 * time.Second)
		newcomers := f.elsewhere(newBucket())
		f.requireSuperseded(newcomers, func() {
			f.net.Heal()
			newcomers[0].seeds.set(prod[0].addr, true)
		})
		f.requireValue("old", prod...)
	})
}

// The random cluster IDs decide which of the two would be restored, so either outcome is possible.
func TestATrialOfTheSameGenerationIsNeverRestored(t *testing.T) {
	for i := range 4 {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			production(t, setup{size: 1}, func(f *fleet, prod []*pod) {
				copied := f.rehearse()
				f.write(f.serving(f.restartAll()...)[0], "new")
				time.Sleep(20 * time.Second)
				f.stop(sigterm, f.pods...)
				f.bucket = f.bucket.copyTo(copied)
				next := f.start(specsOf(prod...)...)
				time.Sleep(5 * time.Second)
				if err := next[0].ready(); err != nil {
					require.ErrorContains(f.t, err, "has forked")
					return
				}
				f.requireValue("new", next...)
			})
		})
	}
}

func TestAReplicaThatWasLeftBehindLeavesInTimeWhileItsStoreHangs(t *testing.T) {
	production(t, setup{size: 3}, func(f *fleet, prod []*pod) {
		f.bucket.inject(storeFault{failure: hangs, addrs: addresses(prod), until: time.Now().Add(time.Hour)})
		f.stop(sigkill, prod[1:]...)
		next := f.elsewhere(f.bucket)
		f.net.Heal()
		next[0].seeds.set(prod[0].addr, true)
		time.Sleep(mergeTime)
		require.ErrorContains(f.t, prod[0].ready(), rescueAdvice)

		proc, began := prod[0].process.Load(), time.Now()
		proc.dismissed.Store(true)
		require.ErrorContains(f.t, proc.Leave(f.within(3*time.Second)), "save the final backup")
		require.Less(f.t, time.Since(began), 5*time.Second)
		require.True(f.t, f.logged("clatter-conflict-"))
	})
}

func TestAClusterWhoseStoreWasRemovedGivesWayToItsSuccessor(t *testing.T) {
	production(t, setup{size: 3}, func(f *fleet, _ []*pod) {
		f.store = false
		require.NoError(f.t, f.deploy())
		f.net.Partition(addresses(f.pods[:2]), addresses(f.pods[2:]))
		time.Sleep(15 * time.Second)
		require.NoError(f.t, f.pods[2].process.Load().Admin().ResetVoters(f.within(time.Minute)))
		f.write(f.pods[2], "new")
		f.write(f.pods[0], "lost")
		f.requireSuperseded(f.pods[:2], f.net.Heal)
		f.requireValue("new", f.pods...)
	})
}

func TestATransferToANodeWithANewKeyEndsAPauseOnAllReplicas(t *testing.T) {
	production(t, setup{size: 3}, func(f *fleet, prod []*pod) {
		leader := f.leader()[0]
		f.cutFromStore(time.Hour, prod...)
		f.write(leader, "unsaved")
		stray := f.elsewhere(f.bucket)
		f.net.Heal()
		stray[0].seeds.set(leader.addr, true)
		time.Sleep(mergeTime)
		f.stop(sigkill, stray...)
		f.bucket.moveAway("00000002-")
		next := f.start(f.newSpecs(1, false)...)[0]
		f.roles(1)
		time.Sleep(time.Second)
		require.ErrorContains(f.t, next.ready(), forming.Paused)

		admin := next.process.Load().Admin()
		require.NoError(f.t, admin.Promote(f.within(time.Minute), next.name))
		require.NoError(f.t, admin.Transfer(f.within(time.Minute), next.name))
		f.requireValue("unsaved", f.pods...)
		time.Sleep(time.Second)
		require.NoError(f.t, admin.Transfer(f.within(time.Minute), leader.name))
		time.Sleep(time.Second)
		require.NoError(f.t, leader.ready())
	})
}
