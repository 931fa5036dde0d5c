package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestAMajoritySufficesWhateverStaysBroken(t *testing.T) {
	testsize.Large(t)
	sum := spread(t, *seeds/2, func(t *testing.T, seed uint64) Stats {
		r := runs(t, Config{Seed: seed, Steps: *steps, Alive: true})
		require.NoError(t, r.Err, "seed %d", seed)
		return r.Stats
	})
	if *seeds >= 100 {
		require.Greater(t, sum.Doomed, 20)
	}
}
