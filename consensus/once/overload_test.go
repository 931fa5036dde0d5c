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
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/node/nodetest"
)

// overloaded refuses its first three writes, as a node with too many commands in flight does.
type overloaded struct {
	*consensus.Client
	writes atomic.Int64
}

func (o *overloaded) Do(ctx context.Context, cmd command.Cmd) (command.Result, error) {
	if cmd.Op == command.OpTxn && o.writes.Add(1) <= 3 {
		return command.Result{}, consensus.ErrOverloaded
	}
	return o.Client.Do(ctx, cmd)
}

type keeperClient struct{ keeper *session.Keeper }

func (c keeperClient) Mutex(name string) *lock.Mutex { return lock.New(c.keeper, name) }
func (c keeperClient) KV(prefix string) *kv.KV       { return kv.New(c.keeper, prefix) }

func TestAResultIsStoredAfterABriefOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := &overloaded{Client: nodetest.Single(t).Consensus()}
		keeper := session.NewKeeper(cluster, "busy", 1, 0, 10*time.Second, time.Second, slog.New(slog.DiscardHandler))
		defer keeper.Close()
		for _, want := range []bool{false, true} {
			_, replayed, err := once.Do(t.Context(), keeperClient{keeper}, "k", func(context.Context, lock.Token) (int, error) { return 1, nil })
			require.NoError(t, err)
			require.Equal(t, want, replayed)
		}
	})
}
