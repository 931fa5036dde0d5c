package machine

import (
	"cmp"
	"flag"
	"maps"
	"slices"
	"testing"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

var (
	swarmFrom    = flag.Uint64("swarm.from", 0, "first seed of TestSwarm")
	swarmSeeds   = flag.Uint64("swarm.seeds", 24, "number of seeds of TestSwarm")
	swarmEvery   = flag.Int("swarm.every", 20, "check the snapshot and the backup of every nth state")
	swarmVersion = flag.Uint64("swarm.version", 0, "start every seed at this cluster version; 0 is a mix")
)

// TestSwarm fills every field of every command by reflection, from tiny domains. Each seed uses a random
// subset of the commands and fields, so that rare combinations are common in some seeds. It has no
// scenarios, and learns what is valid from the commands' own Problem methods. The properties are in
// swarmRun.step. Each kind of failure is printed once, with a shrunk history.
func TestSwarm(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	failedSeeds, succeeded, entries := map[string][]uint64{}, map[command.Op]int{}, 0
	for seed := *swarmFrom; seed < *swarmFrom+*swarmSeeds; seed++ {
		g := newSwarm(seed)
		g.done = succeeded
		failure := swarmCatch(func() { g.play(cmp.Or(*swarmVersion, uint64(startVersion(seed)))) })
		entries += len(g.history)
		if failure == "" {
			continue
		}
		kind := swarmKind(failure)
		if failedSeeds[kind] = append(failedSeeds[kind], seed); len(failedSeeds[kind]) == 1 {
			short := swarmShrunk(g.history, kind)
			t.Errorf("seed %d: %s\n%s", seed, swarmReplay(short), swarmPrint(short))
		}
	}
	t.Logf("%d seeds, %d entries", *swarmSeeds, entries)
	for _, kind := range slices.Sorted(maps.Keys(failedSeeds)) {
		seeds := failedSeeds[kind]
		t.Errorf("%d seeds, first %v: %s", len(seeds), seeds[:min(4, len(seeds))], kind)
	}
	const seedsForEveryCommand = 1000
	for i := range 256 {
		if op := command.Op(i); op.Known() && succeeded[op] == 0 && *swarmSeeds >= seedsForEveryCommand {
			t.Errorf("vacuous: command %d (%s) never succeeded", op, op.Name())
		}
	}
}
