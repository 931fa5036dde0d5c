package replica

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// ends lets leaders change every so often, each time for a node that led before or
// will again, and returns how long a session that nobody renews lasts, and how many
// changes it took.
func (c *cluster) ends(ttl, office uint64) (lasted uint64, changes int) {
	leader := c.elect(1)
	s, began := leader.open("dead", ttl), c.now
	for leader.isOpen(s) {
		require.Less(c.t, c.now-began, 100*ttl, "a dead session lives for ever")
		for since := c.now; c.now-since < office && leader.isOpen(s); {
			c.pass(20 * ms)
		}
		if !leader.isOpen(s) {
			break
		}
		changes++
		heir := c.nodes[leader.id%uint64(len(c.nodes))+1]
		leader.Transfer(heir.id)
		c.settle()
		require.True(c.t, heir.Serving())
		leader = heir
	}
	return c.now - began, changes
}

// The bound that package session states: 1.1 TTL, and a second for each
// change of leader, the stamps of which may be that old.
func TestADeadSessionEndsWithinItsBoundHoweverOftenLeadersChange(t *testing.T) {
	for _, ttl := range []uint64{3 * second, 10 * second} {
		for _, changes := range []uint64{1, 3, 20} {
			t.Run(fmt.Sprintf("TTL %d s, %d changes", ttl/second, changes), func(t *testing.T) {
				lasts := ttl + ttl/10
				lasted, seen := newCluster(t, 3).ends(ttl, lasts/(changes+1))
				t.Logf("%d ms after %d changes", lasted/ms, seen)
				require.GreaterOrEqual(t, uint64(seen), changes)
				require.LessOrEqual(t, lasted, lasts+uint64(seen)*second+40*ms)
				require.GreaterOrEqual(t, lasted, lasts)
			})
		}
	}
}
