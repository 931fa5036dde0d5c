package volatile

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command/probation"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
)

func TestASurvivedProbationSparesATaskOnlyOnce(t *testing.T) {
	withQueue(t, func(t *testing.T, v *Queue) {
		fill(t, v, 1, executor.Spec{})
		sh := v.shard(1)
		sh.mu.Lock()
		defer sh.mu.Unlock()
		r := sh.entry(1).record
		r.lost, r.suspect, r.crashes = true, true, maxCrashes+probation.SparedCrashes
		sh.losses = map[*record]*losses{r: {since: time.Now(), sparedTo: r.crashes}}

		const alone, ambiguous = false, true
		for _, want := range []state{isReady, isDead} {
			r.lane = &lane{peer: "thief"}
			v.blame(sh, r, thiefRestarted, alone, ambiguous)
			require.Equal(t, want, r.state)
		}
	})
}
