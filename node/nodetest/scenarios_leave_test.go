package nodetest_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// When a whole service is stopped the last nodes have nobody to agree with. They do not wait
// for that longer than what they held lasts, whatever their ctx says.
func TestTheLastNodesLeaveToo(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, n := range []int{1, 3, 5} {
		for _, gap := range []time.Duration{0, 50 * time.Millisecond, 5 * time.Second} {
			synctest.Test(t, func(t *testing.T) {
				c := nodetest.New(t, n)
				time.Sleep(10 * time.Second) // standbys have their seats
				for i := range n {
					_, err := c.Node(i).Mutex(fmt.Sprint("m", i)).Lock(t.Context())
					require.NoError(t, err)
					works(t, c.Node(i))
				}
				time.Sleep(time.Second) // each has a task
				var all sync.WaitGroup
				for i := range n {
					all.Go(func() {
						began := time.Now()
						ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
						defer cancel()
						require.NoError(t, c.Node(i).Leave(ctx))
						require.Less(t, time.Since(began), 15*time.Second, "node %d of %d, one each %v", i, n, gap)
					})
					time.Sleep(gap)
				}
				all.Wait()
			})
		}
	}
}

// works gives the node a task that takes longer than the quorum lasts.
func works(t *testing.T, n *node.Node) {
	t.Helper()
	q, err := workqueue.Open[string](n, "tasks", workqueue.Config{})
	require.NoError(t, err)
	go q.Handle(context.Background(), func(context.Context, *workqueue.Task[string]) error {
		time.Sleep(3 * time.Second)
		return nil
	}, workqueue.Workers{N: 1})
	_, err = q.Submit(t.Context(), "")
	require.NoError(t, err)
}

// A program may close what it leaves, from another goroutine: whoever has asked for the end of the
// node is not told that it has failed because it came.
func TestALeaveThatIsOvertakenByCloseIsNoFailure(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for after := time.Duration(0); after < 400*time.Millisecond; after += 20 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			c := nodetest.New(t, 3)
			left := make(chan error, 2)
			for range 2 {
				go func() { left <- c.Node(2).Leave(context.Background()) }()
			}
			time.Sleep(after)
			require.NoError(t, c.Node(2).Close())
			require.NoError(t, <-left, "closed after %v", after)
			require.NoError(t, <-left, "closed after %v", after)
		})
	}
}
