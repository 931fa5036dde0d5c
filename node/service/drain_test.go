package service_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
)

func TestADrainedAddressStaysDrainedWhoeverRegistersIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, c := t.Context(), nodetest.New(t, 2)
		operator, owner := open(t, c.Node(0)), open(t, c.Node(1))
		r := register(t, owner, "a:1")
		register(t, owner, "b:1")
		require.NoError(t, operator.Drain(ctx, "Orders", "A:1", "new disk"))
		require.Equal(t, []string{"b:1"}, addrsOf(lookup(t, operator)))
		all := lookup(t, owner, service.Unhealthy())
		require.Len(t, all, 2)
		require.Equal(t, []string{"n1", "draining: new disk"}, []string{all[0].Node, all[0].Reason})

		require.NoError(t, r.Close(ctx))
		require.Equal(t, "(drained)", lookup(t, owner, service.Unhealthy())[0].Node)
		register(t, operator, "a:1")
		require.Equal(t, []string{"b:1"}, addrsOf(lookup(t, operator)))
		for range 2 {
			require.NoError(t, operator.Undrain(ctx, "orders", "a:1"))
			require.Len(t, lookup(t, operator), 2)
		}
		require.ErrorIs(t, operator.Drain(ctx, "orders", "a", "x"), consensus.ErrInvalid)
	})
}

func TestAReplacementKeepsTheDrainAndOutlivesTheOldRegistration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, c := t.Context(), open(t, nodetest.New(t, 1).Node(0))
		failing, _ := service.TTL(time.Second)
		old := register(t, c, "a:1", failing)
		require.NoError(t, old.Drain(ctx, "x"))
		_, err := old.Replace(ctx, service.Instance{Name: "orders", Addr: "b:1"})
		require.ErrorIs(t, err, consensus.ErrInvalid)
		next, err := old.Replace(ctx, service.Instance{Name: "orders", Addr: "a:1", Weight: 2})
		require.NoError(t, err)
		require.NoError(t, old.Close(ctx))
		require.Empty(t, lookup(t, c))
		require.NoError(t, next.Undrain(ctx))
		require.Equal(t, 2, lookup(t, c)[0].Weight)
	})
}
