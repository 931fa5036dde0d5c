//go:build linux

package cluster

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestASeedFixesTheFaultsWhicheverNodeLeads(t *testing.T) {
	t.Parallel()
	draw := func(seed uint64, leader int) (faults []fault) {
		p := plan{rng: rand.New(rand.NewPCG(seed, 0))}
		var kinds []faultKind
		for range faultMix {
			f := p.next(leader)
			require.ElementsMatch(t, homeHosts, f.order)
			f.order = nil // it depends on the leader
			faults, kinds = append(faults, f), append(kinds, f.kind)
		}
		require.ElementsMatch(t, faultMix, kinds)
		return faults
	}
	require.Equal(t, draw(1, 0), draw(1, 3))
	require.NotEqual(t, draw(1, 0), draw(2, 0))
}
