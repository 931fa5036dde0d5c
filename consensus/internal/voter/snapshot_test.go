package voter

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// AskForSnapshot starts one out of turn.
func (v *Voter) AskForSnapshot() {
	v.snap.asked.Store(true)
	v.applies.Ready.Notify()
}

func TestASnapshotIsDueOnceAReplayWouldTakeLongerThanIt(t *testing.T) {
	require.False(t, (&snapshotter{replay: maxReplay - 1}).replaysLong())
	require.True(t, (&snapshotter{replay: maxReplay}).replaysLong())
	require.False(t, (&snapshotter{replay: 4 * time.Second, took: 5 * time.Second}).replaysLong())
}
