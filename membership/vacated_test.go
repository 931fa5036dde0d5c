package membership

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/transport/memnet"
)

func TestASeedWithoutSeedsIsFoundSoonAfterItsRestart(t *testing.T) {
	for name, c := range map[string]struct {
		down  time.Duration
		crash bool
	}{
		"at once": {}, "after 1 s": {down: time.Second}, "after 3 s": {down: 3 * time.Second}, "after a crash": {7 * time.Second, true},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, mem *memnet.Net) {
				seed, second, third := bring(t, mem, 0, nil), bring(t, mem, 1, seedsOf(1)), bring(t, mem, 2, seedsOf(1))
				defer func() { stopAll(seed, second, third) }()
				formed(t, time.Second, seed, second, third)
				if c.crash {
					seed.crash()
				} else {
					require.NoError(t, seed.Leave(t.Context()))
					seed.stop()
				}
				time.Sleep(c.down)
				seed = seed.again(mem)
				formed(t, 2*time.Second, seed, second, third) // a dial that is under way repeats its packet after up to 1.6 s
			})
		})
	}
}

func TestALoneNodeFindsItsRestartedSeed(t *testing.T) {
	inBubble(t, func(t *testing.T, mem *memnet.Net) {
		seed, other := bring(t, mem, 0, nil), bring(t, mem, 1, seedsOf(1))
		defer func() { stopAll(seed, other) }()
		formed(t, time.Second, seed, other)
		time.Sleep(time.Second)
		require.NoError(t, seed.Leave(t.Context()))
		seed.stop()
		seed = seed.again(mem)
		formed(t, 2*time.Second, seed, other)
	})
}
