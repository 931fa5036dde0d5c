package tasktable

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/scheduler"
	"github.com/clatter-go/clatter/internal/version"
)

func TestEachNewerSessionTriesADeclinedTaskOnce(t *testing.T) {
	const reader = 1 << 63
	for v, want := range map[uint8]int{version.Fourth: 1, version.Fifth: 2 * scheduler.MaxExcluded} {
		r, s, x := claimOne(t, v, command.TaskSpec{})
		x.queue.settings.Every = 0
		tries := 0
		for range 2 * scheduler.MaxExcluded {
			r.do(s, command.OpWant, &command.Want{Queue: "q", N: 5, Reader: reader})
			if x.owner != nil {
				tries++
				r.do(s, command.OpFinish, &command.Finish{Queue: "q", Ends: []command.End{{ID: x.id, Claim: x.claim, How: command.EndRelease, Reader: reader}}})
			}
			require.Equal(t, command.StateReady, x.place, "no earlier session gets it again")
			s = r.open()
		}
		require.Equal(t, want, tries)
	}
}
