package fleettest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
)

// The cluster keeps its leader, and gossip shows the crashed seeds as alive for longer than a bootstrap waits.
func TestSeedsThatCrashDoNotBootstrapBesideAnUnlistedQuorum(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	// The crash comes at different points of the leader's timers.
	for delay := time.Duration(0); delay < 400*time.Millisecond; delay += 70 * time.Millisecond {
		t.Run(delay.String(), func(t *testing.T) {
			t.Parallel()
			simulate(t, 1, setup{size: 5, list: partialJoin}, func(f *fleet) {
				f.launch()
				seeds := f.voting()[:3]
				f.remove(sigterm, seeds...) // the two unlisted pods get the votes
				seeds = f.start(f.successors(sameName, seeds...)...)
				f.settle()
				require.NotContains(f.t, seeds, f.leader()[0])
				time.Sleep(delay)
				f.remove(sigkill, seeds...)
				f.start(f.successors(newName, seeds...)...)
				f.settle()
			})
		})
	}
}

// The seed may not vote while the leader stays, so only the leader's calls can tell it about the cluster.
func TestASingleSeedThatRestartsIsCalledInTime(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	simulate(t, 1, setup{idle: true, size: 1, list: service, configure: func(cfg *node.Config) {
		cfg.Discover, cfg.Join, cfg.FoundAlone, cfg.Voters = nil, []string{address(0)}, true, 1
		if cfg.Name == "p2" {
			cfg.Expect = 0
		}
	}}, func(f *fleet) {
		seed := f.serving(f.start(f.newSpecs(1, false)...)...)
		unlisted := f.serving(f.start(f.newSpecs(1, false)...)...)
		f.write(seed[0], "history")
		for delay := time.Duration(0); delay < 1500*time.Millisecond; delay += 130 * time.Millisecond {
			time.Sleep(3*time.Second + delay)
			if delay == 0 {
				f.stop(sigterm, seed...)
			} else {
				f.stop(sigkill, seed...)
			}
			seed = f.start(specsOf(seed...)...)
			f.requireValue("history", seed[0], unlisted[0])
		}
	})
}
