package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// turnAfter runs the loop after a gap, which the driver measures as scheduling delay.
func (n *node) turnAfter(gap uint64) {
	n.cluster.now += gap
	n.Late(gap, int(gap/(20*ms))-1)
	n.Tick()
	n.cluster.settle()
}

func TestTheClockOfABusyLeaderEndsOnlyDeadSessions(t *testing.T) {
	leader := newCluster(t, 1).elect(1)
	dead, alive := leader.open("a", 10*second), leader.open("b", 10*second)
	for range 20 {
		leader.renew(alive)
		leader.turnAfter(700 * ms)
	}
	require.InDelta(t, int64(14*second), leader.m.Clock(), second)
	require.False(t, leader.isOpen(dead))
	require.True(t, leader.isOpen(alive))
}

func TestAPauseIsNotExplainedByTheDelayThatItCauses(t *testing.T) {
	for _, before := range []uint64{20 * ms, 700 * ms} {
		leader := newCluster(t, 1).elect(1)
		s := leader.open("a", 3*second)
		leader.turnAfter(before)
		leader.turnAfter(5 * second)
		require.True(t, leader.isOpen(s))
	}
}
