package saga_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func TestARunStartsOnlyIfItsTransactionCommits(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		var sc script
		ctx, s, shop := t.Context(), serve(t, n, sc.steps("ab")...), n.KV("shop/")
		start := func(state string, outcome error) error {
			_, err := shop.Txn(ctx, func(tx *kv.Tx) error {
				for range 2 {
					if err := s.StartInTx(ctx, tx, "o1", state); err != nil {
						return err
					}
				}
				tx.Put("o1", []byte(state))
				return outcome
			})
			return err
		}
		require.ErrorIs(t, start("x", errDown), errDown)
		_, err := s.Get(ctx, "o1")
		require.ErrorIs(t, err, saga.ErrNotFound)

		require.NoError(t, start("y", nil))
		require.Equal(t, "yab", wait(t, s, "o1").State)
		require.NoError(t, start("y", nil))
		require.ErrorIs(t, start("z", nil), consensus.ErrKeyTaken)
		require.Equal(t, "yab", execute(t, s, "o1", "y").State)
		e, err := shop.Get(ctx, "o1")
		require.NoError(t, err)
		require.Equal(t, "y", string(e.Value))
		require.Equal(t, []string{"a", "b"}, sc.calls())
		require.ErrorIs(t, s.StartInTx(ctx, nil, "o2", ""), consensus.ErrInvalid)
	})
}

func TestAStartIsPreparedWithoutAQuorumAndSubmittedByAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		s := open(t, c.Node(0), new(script).steps("ab")...)
		c.Isolate(0)
		p, err := s.Prepare(context.Background(), "o1", "x")
		require.NoError(t, err)
		c.Heal()

		relay := c.Node(1)
		_, err = relay.KV("relay/").Txn(t.Context(), func(tx *kv.Tx) error {
			require.ErrorIs(t, saga.Prepared{Saga: p.Saga, Data: p.Data[:20]}.StartInTx(relay, tx), consensus.ErrInvalid)
			require.ErrorIs(t, p.StartInTx(c.Node(2), tx), consensus.ErrInvalid)
			return p.StartInTx(relay, tx)
		})
		require.NoError(t, err)
		handle(t, s, 1)
		require.Equal(t, "xab", wait(t, s, "o1").State)
	})
}
