package workqueue

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// most counts how many handlers run at once, each for a second.
func most(running, peak *atomic.Int32) Handler[load] {
	return func(context.Context, *Task[load]) error {
		n := running.Add(1)
		peak.Store(max(peak.Load(), n))
		pass(time.Second)
		running.Add(-1)
		return nil
	}
}

// A web server that was restarted lifted the bound that its workers had set.
func TestWhoOnlySubmitsLeavesTheBoundsOfTheQueueAsTheyAre(t *testing.T) {
	testsize.Medium(t)
	bubble(t, 3, func(t *testing.T, w *world, nodes []*node) {
		var running, peak atomic.Int32
		_, stop := serve(t, nodes[:1], Config{Concurrency: 2}, 8, func(string) Handler[load] { return most(&running, &peak) })
		defer stop()
		pass(time.Second)
		submit := func(n *node, cfg Config) int32 {
			q, err := Open[load](n, "jobs", cfg)
			require.NoError(t, err)
			peak.Store(0)
			submitAll(t, q, 40)
			pass(time.Minute)
			return peak.Load()
		}
		require.EqualValues(t, 2, submit(nodes[1], Config{}))
		require.EqualValues(t, 5, submit(nodes[2], Config{Concurrency: 5}), "who names a bound means it")

		_, leave := serve(t, nodes[1:2], Config{}, 1, func(string) Handler[load] { return most(&running, &peak) })
		pass(time.Second)
		leave()
		require.EqualValues(t, 5, submit(nodes[1], Config{}), "a worker without a bound changes none")
	})
}
