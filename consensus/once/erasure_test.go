package once_test

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestAKeyExcludesAcrossFinalizationAndGoesWithItsResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		manual := nodetest.Configure(func(_ int, c *node.Config) { c.FinalizeAfter = node.FinalizeManually })
		n := nodetest.New(t, 1, manual).Node(0)
		require.NoError(t, n.Admin().SetLimit(ctx, node.LimitErasureSeconds, 10))
		run := func(key string, meanwhile func()) (lock.Token, error) {
			token, _, err := once.Do(ctx, n, key, func(_ context.Context, token lock.Token) (lock.Token, error) {
				meanwhile()
				return token, nil
			}, once.Retain(time.Second), once.NoWait())
			return token, err
		}

		_, err := run("PRIVATE before", func() {})
		require.NoError(t, err)
		first, err := run("PRIVATE during", func() {
			require.NoError(t, n.Admin().Finalize(ctx))
			_, err := run("PRIVATE during", func() {})
			require.ErrorIs(t, err, once.ErrInProgress)
		})
		require.NoError(t, err)

		time.Sleep(2 * time.Second)
		second, err := run("PRIVATE during", func() {})
		require.NoError(t, err)
		require.Greater(t, second, first)

		time.Sleep(time.Minute)
		var state bytes.Buffer
		require.NoError(t, n.Admin().Snapshot(ctx, &state))
		require.NotContains(t, state.String(), "PRIVATE")
	})
}
