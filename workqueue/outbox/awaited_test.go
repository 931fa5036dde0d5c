//go:build sqlite

package outbox_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/seam/callctx"
	"github.com/clatter-go/clatter/internal/test/kit/sqlitetest"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/outbox"
)

func TestAHandlersFlushDoesNotWaitForItsMark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, c, db := t.Context(), nodetest.New(t, 3), sqlitetest.Open(t)
		leader := c.Index(c.WaitLeader(ctx))
		worker := (leader + 1) % 3
		relay, err := outbox.Open(ctx, c.Node(leader), db, "shop", outbox.Config{})
		require.NoError(t, err)
		box, err := outbox.Open(ctx, c.Node(worker), db, "shop", outbox.Config{})
		require.NoError(t, err)
		mail, err := workqueue.Open[string](c.Node(worker), "mail", workqueue.Config{})
		require.NoError(t, err)

		// The worker cannot store its mark, but the database shows that the row was relayed.
		c.Isolate(worker)
		defer c.Heal()
		require.NoError(t, outbox.Submit(ctx, box, db, mail, "awaited"))
		time.AfterFunc(2*time.Second, func() { _ = relay.Run(ctx) })

		handler, cancel := context.WithTimeout(callctx.WithWorkHeadroom(ctx), 3500*time.Millisecond)
		defer cancel()
		require.NoError(t, box.FlushQueue(handler, "mail"))
		require.NoError(t, handler.Err())
	})
}
