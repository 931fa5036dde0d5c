package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Time that the cluster clock loses is reported as a jump of the wall clock.
func TestAStallOfAnIdleLeaderCostsOnlyItsOwnTime(t *testing.T) {
	c := newCluster(t, 1)
	leader := c.elect(1)
	c.pass(24 * second)
	c.now += second
	leader.Tick()
	c.settle()
	leader.open("a", 3*second)
	require.InDelta(t, int64(24*second), leader.m.Clock(), second/2)
}
