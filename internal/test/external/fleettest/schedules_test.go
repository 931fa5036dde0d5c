package fleettest

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

var (
	firstSeed = flag.Uint64("schedules.first", 1, "the first seed of TestSchedules")
	seedCount = flag.Uint64("schedules.seeds", 4, "the number of seeds of TestSchedules")
	printLog  = flag.Bool("schedules.log", false, "print the events and the log of tests that pass, too")
)

func TestSchedules(t *testing.T) {
	testsize.Large(t)
	for seed := *firstSeed; seed < *firstSeed+*seedCount; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			simulate(t, seed, drawSetup(seed), func(f *fleet) {
				if f.rand.IntN(5) == 0 {
					f.level = previousLevel
				}
				f.launch()
				// Slow episodes leave no time for another, which keeps the cost of the seeds similar.
				for began := time.Now(); time.Since(began) < 20*time.Second && len(f.machines) < maxAddresses/2; {
					f.episode()
				}
			})
		})
	}
}

// drawSetup gives any four consecutive seeds the four combinations of a store and JoinComplete.
func drawSetup(seed uint64) setup {
	r := rand.New(rand.NewPCG(seed, 0))
	s := setup{
		store: seed%2 == 1, joinComplete: seed/2%2 == 1,
		size: pick(r, 2, 3, 3, 3, 5, 5), nonVoters: pick(r, 0, 0, 1), list: pick(r, service, service, fullJoin),
		latencies: r.IntN(3) == 0,
	}
	s.clocks = s.store && r.IntN(2) == 0
	if !s.joinComplete && r.IntN(4) == 0 {
		s.size, s.list = 5, partialJoin
	}
	s.conditional = s.store && r.IntN(2) == 0
	s.strict = s.store && r.IntN(4) == 0
	return s
}

// episode runs one or two actions under some faults, and then lets the fleet settle.
func (f *fleet) episode() {
	action := pick(f.rand, f.actions()...)
	f.injectFaults()
	f.wait(pick(f.rand, 0, 0, 500*time.Millisecond, 6*time.Second))
	action()
	if f.rand.IntN(4) == 0 {
		f.wait(f.seconds(0, 1, 5))
		f.checker.mayLose.Store(true) // the fleet need not be ready yet
		pick(f.rand, f.crash, f.crashLoop, f.restartSome)()
	}
	f.settle()
}

// actions returns what the platform can do in this set-up. Repeated entries are more likely.
func (f *fleet) actions() []func() {
	all := []func(){f.rollingDeploy, f.stopAllDeploy, f.restartSome, f.crash, f.crash, f.crashLoop, f.restartBesideHidden, f.restartBesideHidden}
	if f.list == service {
		all = append(all, f.surgeDeploy, f.scale, f.loseMachines, f.loseMachines)
	}
	if f.list == service && f.store {
		all = append(all, f.blueGreen, f.blueGreen)
	}
	if f.level == previousLevel {
		all = append(all, f.rollback, f.rollback, f.rollback, f.rollback)
	}
	return all
}

func (f *fleet) injectFaults() {
	if f.list == service && f.rand.IntN(4) == 0 {
		f.staleList()
	}
	if f.store && f.rand.IntN(5) < 2 {
		f.breakStore()
	}
	pick(f.rand, func() {}, func() {}, f.pause, f.partition)()
	if f.exposure.mayLeadToTwoGroups() {
		f.checker.mayLose.Store(true)
	}
}
