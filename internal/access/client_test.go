package access_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestTheCertificateOfAClientGivesItsNameAndItsRole(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		client := c.Node(unguarded) // only the members can refuse its calls
		require.Equal(t, "n4", client.Name())
		for m := range client.Members() {
			require.NotEqual(t, client.Name(), m.Name)
		}
		require.NoError(t, errOf(must(workqueue.Open[int](client, "app/mail", workqueue.Config{})).Submit(ctx, 1)))
		denied := errOf(must(workqueue.Open[int](client, "billing", workqueue.Config{})).Submit(ctx, 1))
		require.NotNil(t, requireDenied(t, denied, "a queue outside its prefix"))
	}, nodetest.Configure(func(i int, c *node.Config) { c.ClientOnly = i == unguarded }))
}
