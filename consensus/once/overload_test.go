package once_test

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/flow"
	"github.com/clatter-go/clatter/internal/lease"
	"github.com/clatter-go/clatter/internal/seam/primitive"
	"github.com/clatter-go/clatter/internal/seam/wiring"
	"github.com/clatter-go/clatter/node/nodetest"
)

// overloaded refuses its first three writes, as a node with too many commands in flight does.
type overloaded struct {
	lease.Cluster
	writes atomic.Int64
}

func (o *overloaded) Do(ctx context.Context, cmd command.Cmd, by flow.Signer) (command.Result, error) {
	if cmd.Op == command.OpTxn && o.writes.Add(1) <= 3 {
		return command.Result{}, consensus.ErrOverloaded
	}
	return o.Cluster.Do(ctx, cmd, by)
}

type keeperClient struct{ keeper *lease.Keeper }

func (c keeperClient) Mutex(name string) *lock.Mutex { return primitive.Locks.Mutex(c.keeper, name) }
func (c keeperClient) KV(prefix string) *kv.KV       { return primitive.Keys.KV(c.keeper, prefix) }

func TestAResultIsStoredAfterABriefOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := &overloaded{Cluster: primitive.Keeper(nodetest.Single(t)).Unobserved}
		keeper := lease.NewKeeper(cluster, wiring.None, "busy", 1, 0, 10*time.Second, time.Second, slog.New(slog.DiscardHandler))
		defer keeper.Close()
		for _, want := range []bool{false, true} {
			_, replayed, err := once.Do(t.Context(), keeperClient{keeper}, "k", func(context.Context, lock.Token) (int, error) { return 1, nil })
			require.NoError(t, err)
			require.Equal(t, want, replayed)
		}
	})
}
