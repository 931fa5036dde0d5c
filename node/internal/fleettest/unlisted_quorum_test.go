package fleettest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/testsize"
)

// The cluster keeps its leader, and gossip shows the crashed seeds as alive for longer than a bootstrap waits.
func TestSeedsThatCrashDoNotBootstrapBesideAnUnlistedQuorum(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	simulate(t, 1, setup{size: 5, list: partialJoin}, func(f *fleet) {
		f.launch()
		seeds := f.voting()[:3]
		f.remove(sigterm, seeds...) // the two unlisted pods get the votes
		seeds = f.start(f.successors(sameName, seeds...)...)
		f.settle()
		require.NotContains(f.t, seeds, f.leader()[0])
		f.remove(sigkill, seeds...)
		f.start(f.successors(newName, seeds...)...)
		f.settle()
	})
}
