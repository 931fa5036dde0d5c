package fleettest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/transport/memnet"
)

// loneStandby starts three listed voters and one standby that Join does not list, and writes a value.
func loneStandby(t *testing.T, test func(f *fleet, listed []*pod, standby *pod)) {
	t.Helper()
	simulate(t, 1, setup{idle: true, size: 3, list: partialJoin}, func(f *fleet) {
		listed := f.serving(f.start(f.newSpecs(3, false)...)...)
		standby := f.serving(f.start(f.newSpecs(1, false)...)...)[0]
		f.write(listed[0], "history")
		require.Eventually(f.t, func() bool {
			status, err := standby.process.Load().Status(f.t.Context())
			return err == nil && len(status.Standbys) == 1 && status.Applied > 0
		}, time.Minute, time.Second)
		test(f, listed, standby)
	})
}

func TestALoneUnlistedReplicaCallsSeedsThatRestartAtOnce(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for name, delay := range map[string]time.Duration{
		"before it has asked the leader for the lineage": 0,
		// Giving up the leader takes about as long as the seeds wait, so the point in the standby's timers matters.
		"later":        3 * time.Second,
		"70 ms later":  3070 * time.Millisecond,
		"140 ms later": 3140 * time.Millisecond,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			loneStandby(t, func(f *fleet, listed []*pod, _ *pod) {
				f.wait(delay)
				f.stop(sigkill, listed...)
				f.start(f.successors(newName, listed...)...)
				f.requireValue("history", f.pods...)
			})
		})
	}
}

func TestAnUnlistedReplicaCallsInTimeOverTheLongestRoundTrip(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, phase := range []time.Duration{0, 50 * time.Millisecond, 100 * time.Millisecond, 150 * time.Millisecond} {
		t.Run(phase.String(), func(t *testing.T) {
			t.Parallel()
			loneStandby(t, func(f *fleet, listed []*pod, standby *pod) {
				for _, p := range listed {
					f.net.Set(p.addr, standby.addr, memnet.Rule{Delay: 150 * time.Millisecond})
					f.net.Set(standby.addr, p.addr, memnet.Rule{Delay: 150 * time.Millisecond})
				}
				f.wait(3*time.Second + phase)
				f.stop(sigkill, listed...)
				f.requireValue("history", f.start(f.successors(newName, listed...)...)...)
			})
		})
	}
}

func TestSeedsBootstrapAtOnceIfTheUnlistedReplicaHasCrashedToo(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	loneStandby(t, func(f *fleet, listed []*pod, _ *pod) {
		f.stop(sigkill, f.pods...)
		began := time.Now()
		f.requireValue("", f.start(specsOf(listed...)...)...)
		require.Less(f.t, time.Since(began), 2*time.Second)
	})
}

// besideLeaderlessCluster cuts off a worker and as many voters of its cluster as are to survive, and kills the others.
// A second cluster then starts and loses its majority. test gets the two pods that it has lost.
func besideLeaderlessCluster(t *testing.T, survivors int, test func(f *fleet, worker *pod, lost []*pod)) {
	t.Helper()
	testsize.Large(t)
	t.Parallel()
	simulate(t, 1, setup{idle: true, size: 3, list: service, configure: func(cfg *node.Config) {
		cfg.FoundAlone = true
	}}, func(f *fleet) {
		voters := f.serving(f.start(f.newSpecs(3, false)...)...)
		worker := f.serving(f.start(f.newSpecs(1, true)...)...)[0]
		specs := f.newSpecs(3, false)
		f.net.Partition(addrsOf(specs...), append(addresses(voters), worker.addr))
		f.stop(sigkill, voters[survivors:]...)
		unlist(voters[survivors:]...)

		lost := f.serving(f.start(specs...)...)[1:]
		f.stop(sigkill, lost...)
		f.wait(15 * time.Second)
		test(f, worker, lost)
	})
}

// The second cluster cannot re-form while a node of another cluster has a listed address.
func TestAListedNonVoterWithoutAClusterMakesRoomForAReforming(t *testing.T) {
	besideLeaderlessCluster(t, 0, func(f *fleet, worker *pod, lost []*pod) {
		f.seeds.set(worker.addr, true)
		f.wait(15 * time.Second) // all nodes look the list up again
		f.requireSuperseded([]*pod{worker}, func() {
			f.start(specsOf(lost...)...)
			f.net.Heal()
		})
		f.serving(f.pods...)
	})
}

func TestANonVoterStaysBesideALeaderlessCluster(t *testing.T) {
	for name, c := range map[string]struct {
		survivors int
		listed    bool
	}{
		"if it is not listed":                 {survivors: 0, listed: false},
		"if a replica of its cluster is left": {survivors: 1, listed: true},
	} {
		t.Run(name, func(t *testing.T) {
			besideLeaderlessCluster(t, c.survivors, func(f *fleet, worker *pod, lost []*pod) {
				unlist(lost...)
				f.seeds.set(worker.addr, c.listed)
				first := worker.process.Load()
				f.net.Heal()
				f.wait(2 * mergeTime)
				require.True(f.t, first.running())
			})
		})
	}
}

func TestACutOffNonVoterStaysWhileItsVotersAreListed(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	simulate(t, 1, setup{idle: true, size: 3, list: service, configure: func(cfg *node.Config) {
		cfg.FoundAlone = true
	}}, func(f *fleet) {
		voters := f.serving(f.start(f.newSpecs(3, false)...)...)
		worker := f.serving(f.start(f.newSpecs(1, true)...)...)[0]
		first := worker.process.Load()

		specs := f.newSpecs(3, false)
		f.net.Partition(addrsOf(specs...), addresses(voters), []string{worker.addr})
		unlist(voters...)
		lost := f.serving(f.start(specs...)...)[1:]
		f.stop(sigkill, lost...)
		for _, addr := range append(addresses(voters), worker.addr) {
			f.seeds.set(addr, true)
		}
		f.wait(30 * time.Second)

		f.start(specsOf(lost...)...)
		f.net.Heal()
		f.net.Partition(append(addrsOf(specs...), worker.addr), addresses(voters))
		f.wait(time.Minute)
		require.True(f.t, first.running())
	})
}

func TestAListedNonVoterMakesRoomIfAnotherClusterHasTheAddressesOfItsVoters(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	simulate(t, 1, setup{idle: true, size: 3, list: service, configure: func(cfg *node.Config) {
		cfg.FoundAlone = true
	}}, func(f *fleet) {
		voters := f.serving(f.start(f.newSpecs(3, false)...)...)
		worker := f.serving(f.start(f.newSpecs(1, true)...)...)[0]
		f.net.Partition(addresses(voters), []string{worker.addr})
		f.stop(sigkill, voters...)

		lost := f.serving(f.start(specsOf(voters...)...)...)[1:]
		f.stop(sigkill, lost...)
		f.seeds.set(worker.addr, true)
		f.wait(30 * time.Second)
		f.requireSuperseded([]*pod{worker}, func() {
			f.start(specsOf(lost...)...)
			f.net.Heal()
		})
		f.serving(f.pods...)
	})
}
