package soak_test

import (
	"cmp"
	"flag"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/external/soak"
	"github.com/clatter-go/clatter/internal/test/external/soak/cluster"
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

var (
	duration = flag.Duration("soak.duration", 0, "run the soak test with faults for this long")
	seed     = flag.Uint64("soak.seed", 0, "the seed of the faults; 0 draws one")
	smallLog = flag.Bool("soak.small-log", true, "keep 1 MiB of Raft log instead of the default")
	keep     = flag.Bool("soak.keep", false, "keep the histories and logs of a run that passes")
	recheck  = flag.String("soak.recheck", "", "only check the histories that an ended run left in this directory")
)

func TestSoak(t *testing.T) {
	asked := false
	flag.Visit(func(f *flag.Flag) { asked = asked || strings.HasPrefix(f.Name, "soak.") })
	if !asked {
		t.Skip("set -soak.duration to run it; see doc.go")
	}
	var h soak.History
	if *recheck != "" {
		require.NoError(t, h.Load(*recheck))
	} else if err := cluster.Run(t.Context(), configure(t), &h); err != nil {
		t.Error(err)
	}
	if h.Latest(event.Status, cluster.Survivor).Status == nil {
		t.Fatal("there is no history to check")
	}
	t.Log("\n" + h.Summary(cluster.Survivor))
	if err := h.Check(); err != nil {
		t.Error(err)
	}
}

func configure(t *testing.T) cluster.Config {
	const margin = 5 * time.Minute // for the build, the last recovery and the checks
	if *duration <= 0 {
		t.Fatalf("-soak.duration is %v: set a positive one, such as 2m", *duration)
	}
	if deadline, ok := t.Deadline(); ok && time.Until(deadline) < *duration+margin {
		t.Fatalf("-timeout is too short for -soak.duration %v: set it above %v", *duration, *duration+margin)
	}
	dir, err := os.MkdirTemp("", "clatter-soak-")
	require.NoError(t, err)
	t.Cleanup(func() {
		if !t.Failed() && !*keep {
			require.NoError(t, os.RemoveAll(dir))
		}
	})
	cfg := cluster.Config{
		Dir: dir, Duration: *duration, Seed: cmp.Or(*seed, rand.Uint64()), SmallLog: *smallLog,
		Log: t.Output(),
	}
	t.Logf("-soak.seed %d; histories and logs are in %s", cfg.Seed, dir)
	return cfg
}
