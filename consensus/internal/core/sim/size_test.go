package sim

import (
	"flag"
	"os"
	"runtime/debug"
	"testing"
)

// TestMain shrinks the sweeps under -short, unless flags give their sizes.
func TestMain(m *testing.M) {
	flag.Parse()
	given := map[string]bool{}
	flag.Visit(func(f *flag.Flag) { given[f.Name] = true })
	if testing.Short() && !given["sim.seeds"] {
		*seeds = 8
	}
	if testing.Short() && !given["sim.crashes"] {
		*crashes = 4
	}
	// A run keeps about a megabyte alive and allocates many, so the default collects far too often.
	debug.SetGCPercent(800)
	os.Exit(m.Run())
}
