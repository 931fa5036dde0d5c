package sim

import (
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/cryptotest"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3"

	"github.com/clatter-go/clatter/consensus/internal/core/replica"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

var (
	seeds = flag.Int("sim.seeds", 100, "how many seeds to run")
	first = flag.Uint64("sim.seed", 0, "the first seed; with -sim.seeds=1 -v its trace is written to standard output")
	steps = flag.Int("sim.steps", 6000, "events of each seed before the faults end")
)

func run(t *testing.T, seed uint64, m mutant, trace io.Writer) Report {
	return runs(t, Config{Seed: seed, Steps: *steps, Trace: trace, mutant: m})
}

func runs(t *testing.T, cfg Config) Report {
	cryptotest.SetGlobalRandom(t, cfg.Seed)
	cfg.Logger = replica.NewLogger(nil, &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)})
	return Run(cfg)
}

func TestNoSeedBreaksAPromise(t *testing.T) {
	var trace io.Writer
	if *seeds == 1 && testing.Verbose() {
		trace = os.Stdout
	}
	sum := spread(t, *seeds, func(t *testing.T, seed uint64) Stats {
		r := run(t, seed, sound, trace)
		require.NoError(t, r.Err, "again with: go test ./consensus/internal/core/sim -run %s -v -sim.seeds=1 -sim.seed=%d -sim.steps=%d", t.Name(), r.Seed, *steps)
		return r.Stats
	})
	t.Logf("%+v", sum)
	if *seeds >= 100 {
		sum.requireEach(t)
	}
}

func TestHoldersAtTheLimitsOfTheirClocksNeverOverlap(t *testing.T) {
	testsize.LargeRaced(t)
	spread(t, *seeds/4, func(t *testing.T, seed uint64) Stats {
		r := runs(t, Config{Seed: seed, Steps: *steps, narrow: true})
		require.NoError(t, r.Err)
		return r.Stats
	})
}

func TestLocksOfAllKindsKeepTheirPromises(t *testing.T) {
	testsize.LargeRaced(t)
	sum := spread(t, *seeds/4, func(t *testing.T, seed uint64) Stats {
		r := runs(t, Config{Seed: seed, Steps: *steps, mixed: true})
		require.NoError(t, r.Err, "seed %d", seed)
		return r.Stats
	})
	t.Logf("%+v", sum.Kinds)
}

func TestASeedRepeatsBitForBit(t *testing.T) {
	testsize.LargeRaced(t)
	if os.Getenv("SIM_PRINT") != "" {
		fmt.Printf("hash %x\n", run(t, *first, sound, nil).Hash)
		return
	}
	for seed := range uint64(3) {
		one := run(t, *first+seed, sound, nil)
		require.Equal(t, one, run(t, *first+seed, sound, nil))
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", fmt.Sprint("-sim.seed=", *first+seed), fmt.Sprint("-sim.steps=", *steps))
		cmd.Env = append(os.Environ(), "SIM_PRINT=1")
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.True(t, strings.Contains(string(out), fmt.Sprintf("hash %x\n", one.Hash)), "%s", out)
	}
}
