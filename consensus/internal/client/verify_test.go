//go:build whitebox

package client_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/internal/client"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
)

// Seen to fail, as the next one: with a Verify that goes by what the holder believes.
func TestWhoStillBelievesIsNotConfirmedWithoutAQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		lead := c.Index(c.WaitLeader(t.Context()))
		h, err := c.Node(lead).Mutex("m").Lock(t.Context())
		require.NoError(t, err)
		l, err := c.Node(lead).Election("e").Campaign(t.Context(), nil)
		require.NoError(t, err)
		c.Isolate(lead)
		for _, ask := range []func(context.Context) error{l.Confirm, h.Verify} {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			require.ErrorIs(t, ask(ctx), consensus.ErrNoQuorum)
			cancel()
		}
		require.True(t, h.Valid() && l.IsLeader(), "their lease lasts")
	})
}

func TestWhoHasNotHeardOfItsLossIsRefusedByTheCluster(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newScene(t, lost)
		h, err := w.x.Mutex("m").Lock(w.ctx)
		require.NoError(t, err)
		w.arm(func(n *client.Notice) bool { return n.Event != 0 })
		require.NoError(t, w.during(func() error { return w.other.Mutex("m").RevokeUnsafe(w.ctx, "now") }))
		_, err = w.x.KV("").Put(w.ctx, "k", nil, kv.Guard(h))
		require.ErrorIs(t, err, lock.ErrStaleToken)
		require.True(t, h.Valid(), "vacuous: it has heard")
		require.ErrorIs(t, h.Verify(w.ctx), lock.ErrLost)
		require.False(t, h.Valid())
	})
}
