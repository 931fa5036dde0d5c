package nodetest_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

func TestABurstOfSmallTasksEndsNoSessionOnASlowLink(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		q, err := workqueue.Open[[]byte](c.Node(0), "jobs", workqueue.Config{})
		require.NoError(t, err)
		s, err := c.Node(1).Session(t.Context(), 10*time.Second)
		require.NoError(t, err)
		c.SetLinks(memnet.Rule{Delay: 10 * time.Millisecond, Rate: 50_000})
		var callers sync.WaitGroup
		for range 48 {
			callers.Go(func() { assert.NoError(t, errorOf(q.Submit(t.Context(), make([]byte, 32<<10)))) })
		}
		callers.Wait()
		require.NoError(t, context.Cause(s.Context()))
	})
}
