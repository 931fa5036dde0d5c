package flow

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOneFastCommitDoesNotMakeOrdinaryOnesShrinkAWindow(t *testing.T) {
	w, now := &Window{Target: 150 * ms, Max: 8 << 20, Batches: true}, time.Duration(0)
	commit := func(took time.Duration) {
		p := w.Send(w.Free(now), now)
		now += took
		w.Done(p, now)
	}

	commit(2 * ms)
	for range 20 {
		commit(200 * ms)
		commit(100 * ms)
	}
	require.Greater(t, w.Free(now), w.Max/2)
}
