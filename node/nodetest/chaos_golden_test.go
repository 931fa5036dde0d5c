package nodetest_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/nodetest"
)

// Users keep the seeds that have found their bugs, so the golden file must never change.
func TestReleasedSeedsKeepTheirSchedules(t *testing.T) {
	t.Parallel()
	var got strings.Builder
	for seed, nodes := range []int{3, 3, 5, 1, 2, 8} {
		for _, s := range []nodetest.Schedule{
			{},
			{Faults: 5, MaxLength: time.Second, MaxGap: time.Minute, Kinds: []nodetest.FaultKind{nodetest.FaultDelay, nodetest.FaultPartition, nodetest.FaultDelay}},
		} {
			s.Seed = uint64(seed)
			faults, err := s.Plan(nodes)
			require.NoError(t, err)
			fmt.Fprintf(&got, "%d nodes, %+v\n", nodes, s)
			for _, f := range faults {
				fmt.Fprintf(&got, "\t%v: after %d, length %d, delay %d\n", f, f.After, f.Length, f.Delay)
			}
		}
	}
	want, err := os.ReadFile("testdata/schedules.golden")
	require.NoError(t, err)
	require.Equal(t, string(want), got.String())
}
