package workqueue

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestOnlyBusyQueuesAndAFewOthersLookForWorkersToStealFrom(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		calls := func() (n int) {
			w.set(func() { n = w.calls })
			return n
		}
		var wg sync.WaitGroup
		defer wg.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		queues := make([]*Queue[load], 3*wantMaxQuietQueues)
		for i := range queues {
			for _, n := range nodes {
				q, err := Open[load](n, fmt.Sprint("q", i), Config{})
				require.NoError(t, err)
				queues[i] = q
				brief := func(context.Context, *Task[load]) error { pass(time.Millisecond); return nil }
				wg.Go(func() { assert.NoError(t, q.Handle(ctx, brief, Workers{N: 2})) })
			}
		}
		pass(time.Second)
		for _, q := range queues {
			submitAll(t, q, 2)
			pass(5 * time.Millisecond)
		}
		require.Positive(t, calls())
		require.LessOrEqual(t, calls(), len(nodes)*wantMaxQuietQueues)

		before := calls()
		for range wantBusyQueue + 1 {
			submitAll(t, queues[len(queues)-1], 2)
			pass(5 * time.Millisecond)
		}
		require.Greater(t, calls(), before, "a queue that has become busy")
	})
}
