package sqlite

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/seam/callctx"
	"github.com/clatter-go/clatter/internal/test/external/databases/outboxsuite"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/outbox"
)

// fillWithKeys stores keys until the lowest limit on memory refuses them.
func fillWithKeys(t *testing.T, n *node.Node) {
	require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitMemoryBytes, 64<<20))
	for key, size := "k", 1<<20; size > 0; key += "k" {
		if _, err := n.KV("filler/").Put(t.Context(), key, make([]byte, size)); err != nil {
			require.ErrorContains(t, err, "memory_bytes")
			size /= 2
		}
	}

	_, err := n.KV("filler/").Put(callctx.WithWorkHeadroom(t.Context()), "beyond", make([]byte, 100_000))
	require.NoError(t, err)
}

func TestARelayOnAnotherNodeGivesHeadroomOnlyToRowsThatAHandlerAwaits(t *testing.T) {
	testsize.Large(t)
	inBubble(t, func(t *testing.T) {
		c := nodetest.New(t, 2, nodetest.Configure(func(i int, c *node.Config) {
			c.Authorize = node.Policy{{Nodes: []string{"n0"}, Vote: true}, {Nodes: []string{"n1"}, Write: []string{"shop", "mail", "other", "imports"}}}
			c.Expect, c.Join = 1-i, c.Join[:1]
		}))
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		r := outboxsuite.New(t, c.Node(1), inMemory(t), outbox.Config{})
		imports, other := r.Queue("imports", workqueue.Config{}), r.Queue("other", workqueue.Config{})
		id, err := imports.Submit(ctx, "")
		require.NoError(t, err)
		fillWithKeys(t, c.Node(0))
		outboxsuite.New(t, c.Node(0), r.DB, r.Config).Relay()

		r.Commit(other, "unrelated")
		producer, stop := context.WithTimeout(ctx, 5*time.Second)
		defer stop()
		require.ErrorIs(t, r.Box.Flush(producer), context.DeadlineExceeded)

		go func() {
			_ = imports.Handle(ctx, func(ctx context.Context, _ *workqueue.Task[string]) error {
				if err := outbox.Submit(ctx, r.Box, r.DB, r.Mail, "awaited"); err != nil {
					return err
				}
				return r.Box.FlushQueue(ctx, "mail")
			}, workqueue.Workers{N: 1})
		}()
		_, err = imports.Wait(ctx, id)
		require.NoError(t, err)

		time.Sleep(15 * time.Second)
		r.Commit(r.Mail, "later")
		time.Sleep(5 * time.Second)
		require.Equal(t, []string{"awaited"}, r.Tasks(r.Mail))
		require.Empty(t, r.Tasks(other))

		// Rows do not pile up in the headroom, because their own tasks may need it.
		handler, stopHandler := context.WithTimeout(callctx.WithWorkHeadroom(ctx), 20*time.Second)
		defer stopHandler()
		require.ErrorIs(t, r.Box.Flush(handler), context.DeadlineExceeded)
		require.Equal(t, []string{"unrelated"}, r.Tasks(other))
		require.Equal(t, []string{"awaited"}, r.Tasks(r.Mail))

		task, err := r.Mail.Reserve(ctx, time.Minute)
		require.NoError(t, err)
		require.NoError(t, task.Ack(ctx))
		require.NoError(t, r.Box.Flush(callctx.WithWorkHeadroom(ctx)))
	})
}

func TestAHandlersFlushStoresNoMarkInAClusterWithRoom(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := single(t, outbox.Config{})
		outboxsuite.New(t, r.Node, r.DB, r.Config).Relay()
		time.Sleep(time.Second + time.Millisecond)
		r.Commit(r.Mail, "awaited")
		require.NoError(t, r.Box.FlushQueue(callctx.WithWorkHeadroom(t.Context()), "mail"))

		for e, err := range r.Node.KV("").Scan(t.Context(), "clatter.outbox/") {
			require.NoError(t, err)
			require.NotContains(t, e.Key, "/awaited/")
		}
	})
}
