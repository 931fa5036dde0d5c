package fleettest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// At first, only the node that re-forms a cluster knows where its state comes from. The others need that
// to compare their cluster with a second one, also if that node crashes as soon as they can do without it.
func TestANewcomerGivesWayAfterTheNodeThatReformedHasCrashed(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, delay := range []time.Duration{0, 250 * time.Millisecond, 500 * time.Millisecond, 750 * time.Millisecond} {
		t.Run(fmt.Sprint(delay), func(t *testing.T) {
			t.Parallel()
			simulate(t, 1, setup{idle: true, size: 3, list: service}, func(f *fleet) {
				pods := f.serving(f.start(f.newSpecs(3, false)...)...)
				survivor := pods[2]
				f.write(survivor, "history")
				time.Sleep(5 * time.Second)
				f.stop(sigkill, pods[:2]...)
				time.Sleep(delay) // shifts the periodic work of the replacements
				rest := f.start(specsOf(pods[:2]...)...)
				require.Eventually(f.t, func() bool { return f.logged("step=promote") }, time.Minute, 10*time.Millisecond)
				time.Sleep(50 * time.Millisecond)
				f.stop(sigkill, survivor)
				f.requireValue("history", rest...)

				f.seeds = &seedList{}
				specs := append(f.newSpecs(2, false), survivor.podSpec)
				specs[2].seeds = f.seeds
				f.net.Partition(addrsOf(specs...), addresses(rest))
				newcomers := f.serving(f.start(specs...)...)
				f.requireSuperseded(newcomers, f.net.Heal)
				f.requireValue("history", slices.Concat(rest, newcomers)...)
			})
		})
	}
}
