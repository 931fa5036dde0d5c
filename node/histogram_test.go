package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestQuantilesInterpolateWithinABucket(t *testing.T) {
	h := Histogram{Counts: [15]uint64{1: 50, 9: 40, 14: 10}} // up to 1 ms, up to 10 s, above 30 min
	for q, want := range map[float64]time.Duration{
		-1: 250 * time.Microsecond, 0.25: 625 * time.Microsecond, 0.5: time.Millisecond,
		0.7: 6250 * time.Millisecond, 0.99: 30 * time.Minute, 2: 30 * time.Minute,
	} {
		require.InEpsilon(t, want, h.Quantile(q), 1e-6, "q = %v", q)
	}
	require.Zero(t, Histogram{}.Quantile(0.5))
}

func TestSubUndoesAddAndSurvivesARestart(t *testing.T) {
	before := Histogram{Counts: [15]uint64{0: 2, 3: 5}, Sum: 0.5}
	since := Histogram{Counts: [15]uint64{3: 1, 14: 1}, Sum: 4000}
	require.EqualValues(t, 9, before.Add(since).Count())
	require.Equal(t, since, before.Add(since).Sub(before))
	require.Equal(t, since, since.Sub(before))
}
