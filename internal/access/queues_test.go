package access_test

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestAPrefixRoleListsAllPagesOfItsOwnQueues(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		var own []string
		for i := range 1005 { // a page has 1,000
			own = append(own, fmt.Sprintf("app/%04d", i))
		}
		var submits sync.WaitGroup
		for _, name := range append([]string{"admin", "billing"}, own...) {
			q := must(workqueue.Open[int](c.Node(0), name, workqueue.Config{}))
			submits.Go(func() { assert.NoError(t, errOf(q.Submit(ctx, 1))) })
		}
		submits.Wait()

		admin := c.Node(app).Admin()
		var listed []string
		for q, err := range admin.Queues(ctx, "app/") {
			require.NoError(t, err)
			require.Equal(t, 1, q.Ready, q.Name)
			listed = append(listed, q.Name)
		}
		require.Equal(t, own, listed)
		require.NoError(t, first(c.Node(0).Admin().Queues(ctx, "")), "a loop may stop early")
		require.ErrorIs(t, first(admin.Queues(ctx, "")), consensus.ErrDenied)
		require.ErrorIs(t, first(admin.Queues(ctx, "app\n")), consensus.ErrInvalid)
	})
}
