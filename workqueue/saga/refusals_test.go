package saga_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func TestRunsThatWaitForAnotherWorkerDoNotDelayOthers(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const waiting = 400
		c := nodetest.New(t, 3, nodetest.Links(memnet.Rule{Delay: 10 * time.Millisecond}))
		n := c.Node((c.Index(c.WaitLeader(t.Context())) + 1) % 3)
		var sc script
		older, err := saga.Open(n, "orders", saga.Config{}, sc.steps("ab")...)
		require.NoError(t, err)
		stop := handle(t, older, 2)

		slowest := func(prefix string) (slowest time.Duration) {
			for i := range 10 {
				began := time.Now()
				execute(t, older, fmt.Sprint(prefix, i), "")
				slowest = max(slowest, time.Since(began))
				time.Sleep(time.Second)
			}
			return slowest
		}
		alone := slowest("alone")

		newer, err := saga.Open(n, "orders", saga.Config{}, sc.steps("axb")...)
		require.NoError(t, err)
		var starts sync.WaitGroup
		for i := range waiting {
			starts.Go(func() { assert.NoError(t, newer.Start(t.Context(), fmt.Sprint(i), "")) })
		}
		starts.Wait()
		execute(t, older, "behind them", "") // a worker has to look at each once, to learn that it must wait
		require.Less(t, slowest("beside"), 2*alone)

		stop()
		handle(t, newer, 64)
		time.Sleep(5 * time.Second)
		require.Empty(t, unfinished(t, newer), "a worker with the step gets them at once")
	})
}
