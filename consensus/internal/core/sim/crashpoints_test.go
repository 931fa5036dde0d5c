package sim

import (
	"flag"
	"fmt"
	"io"
	"log"
	"testing"
	"testing/cryptotest"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3"

	"github.com/clatter-go/clatter/consensus/internal/core/replica"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

var crashes = flag.Int("sim.crashes", 20, "at how many operations of a disk a script loses its power; 0 is at each")

// lossy is a script of two clients at work on nodes that snapshot and cut their logs
// every few entries. The disk of the first node loses its power at one operation, before
// it takes effect, together with what was not synced: all of it, or each sector and each
// name by chance. Everything then comes to rest and is compared (W1, L2, L4, R1).
func lossy(t *testing.T, cfg Config, at uint64) (from, to uint64, err error) {
	cryptotest.SetGlobalRandom(t, cfg.Seed)
	cfg.Logger = replica.NewLogger(nil, &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)})
	cfg.quiet, cfg.people = true, 2
	w := newWorld(cfg)
	w.short, w.tick, w.pace = true, 20*millisecond, 60*millisecond
	n := w.nodes[0]
	if cfg.mutant == ackBeforeSync { // widen the gap between the acknowledgement and the sync
		for _, each := range w.nodes {
			each.slow = 40 * millisecond
		}
	}
	for w.err == nil && n.genesis == nil && w.step() {
	}
	from = n.disk.Count()
	if at > 0 {
		n.disk.HaltAt(at)
	}
	dark := at%2 == 1 // at every other operation the power of all goes with it
	for end := w.now + 3*second; w.err == nil && w.now < end && w.step(); {
		if at > 0 && !dark && w.stats.PowerLosses > 0 {
			dark = true
			w.faults.blackout()
		}
	}
	to = n.disk.Count()
	if w.err == nil && at > 0 {
		require.NotZero(t, w.stats.PowerLosses, "operation %d is never reached", at)
	}
	if w.err == nil {
		w.recover()
	}
	return from, to, w.err
}

func TestPowerLostAtEachOperationOfAReplicaLosesNothing(t *testing.T) {
	testsize.LargeRaced(t)
	type point struct {
		nodes int
		at    uint64
	}
	var points []point
	for _, nodes := range []int{1, 3} {
		var from, to uint64
		var err error
		// A test that has set the global random source cannot become parallel.
		t.Run(fmt.Sprint("count the operations of ", nodes), func(t *testing.T) { from, to, err = lossy(t, Config{Seed: 1, nodes: nodes}, 0) })
		require.NoError(t, err)
		step := uint64(1)
		if *crashes > 0 {
			step = max(1, (to-from)/uint64(*crashes))
		}
		t.Logf("%d nodes: operations %d to %d, every %d", nodes, from, to, step)
		require.Greater(t, to-from, uint64(200), "the script does nothing")
		for at := from + 1; at < to; at += step {
			points = append(points, point{nodes, at})
		}
	}
	spread(t, len(points), func(t *testing.T, i uint64) Stats {
		p := points[i-*first]
		_, _, err := lossy(t, Config{Seed: 1, nodes: p.nodes}, p.at)
		require.NoError(t, err, "%d nodes, power lost at operation %d", p.nodes, p.at)
		return Stats{}
	})
}

func TestPowerLostAtEachOperationShowsWhoAnswersTooEarly(t *testing.T) {
	testsize.LargeRaced(t)
	for _, m := range []mutant{ackBeforeSync, forgetSnapshot} {
		var err error
		for seed := uint64(2); seed < 50 && err == nil; seed++ { // chance decides what is lost, so one may miss it
			var from, to uint64
			cfg := Config{Seed: seed, nodes: 3, mutant: m}
			from, to, err = lossy(t, cfg, 0)
			for at := from + 1; at < to && err == nil; at += 23 {
				_, _, err = lossy(t, cfg, at)
			}
		}
		require.Error(t, err, mutantNames[m])
		t.Logf("%s: %v", mutantNames[m], err)
	}
}
