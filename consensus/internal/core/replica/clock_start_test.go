package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// In fake time a new cluster can get a command before any time has passed. At time 0 it would
// refuse a backup, whose past times are moved to 1 at the earliest.
func TestTheClusterClockIsNeverZero(t *testing.T) {
	var o office
	require.EqualValues(t, 1, o.clock(500))
	require.EqualValues(t, 101, o.clock(600))
}
