package nodetest_test

import (
	"bytes"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
)

// The notice that ends the node's own session races with the answer to the restore.
func TestANodeWritesAsSoonAsItsRestoreReturns(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, n := t.Context(), nodetest.Single(t)
		var backup bytes.Buffer
		require.NoError(t, n.Admin().Snapshot(ctx, &backup))
		for range 100 {
			_, err := n.KV("").Put(ctx, "k", nil)
			require.NoError(t, err)
			require.NoError(t, n.Admin().Restore(ctx, bytes.NewReader(backup.Bytes())))
		}
	})
}
