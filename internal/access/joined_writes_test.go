package access_test

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestADeniedWriteDoesNotAffectThoseThatShareItsCommand(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		for _, at := range []int{app, unguarded} {
			keys := c.Node(at).KV("")
			must(keys.Put(ctx, "app/session", nil))

			var errs [90]error
			var wg sync.WaitGroup
			key := func(i int) string { return fmt.Sprint([]string{"app/", "other/", "app/"}[i%3], at, "/", i) }
			for i := range errs {
				opts := [][]kv.PutOption{nil, nil, {kv.OnceKey(fmt.Sprint("other/", i))}}[i%3]
				wg.Go(func() { _, errs[i] = keys.Put(ctx, key(i), nil, opts...) })
			}
			wg.Wait()

			for i, err := range errs {
				_, missing := c.Node(0).KV("").Get(ctx, key(i))
				if i%3 == 0 {
					require.NoError(t, err)
					require.NoError(t, missing)
					continue
				}
				denied := requireDenied(t, err, key(i))
				require.ErrorIs(t, missing, kv.ErrNotFound)
				if i%3 == 1 {
					require.Equal(t, key(i), denied.Name)
				}
			}
		}
	})
}
