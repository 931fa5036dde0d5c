package twophase_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestARunThatCannotCampaignWarnsAndKeepsTrying(t *testing.T) {
	t.Parallel()
	var log logtest.Buffer
	inBubble(t, 1, func(t *testing.T, r *rig) {
		n, ctx := r.Node(0), t.Context()
		s, err := n.Session(ctx, time.Minute)
		require.NoError(t, err)
		for i := range 1001 { // the limit and its headroom
			_, err := n.Mutex(fmt.Sprint(i)).Lock(ctx, lock.WithSession(s))
			require.NoError(t, err)
		}
		require.NoError(t, n.Admin().SetLimit(ctx, node.LimitHolds, 1))
		r.procs[0].recover(t)
		<-time.After(5 * interval)
		require.Equal(t, 1, log.Count("cannot campaign"))
		require.NoError(t, s.Close(ctx))
		within(t, 3*interval, "it is elected", func() bool { return r.status(0).Recoverer != "" })
	}, nodetest.Configure(func(_ int, c *node.Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) }))
}

func TestARepeatIsRecognizedWhenAFullClusterRefusesItsDecision(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	inBubble(t, 1, func(t *testing.T, r *rig) {
		n, ctx, large := r.Node(0), t.Context(), make([]byte, 900_000)
		request := func(id string, receipt []byte) error {
			return r.procs[0].Do(ctx, func(ctx context.Context, tx *twophase.Tx) error {
				tx.KV(func(tx *kv.Tx) error {
					tx.Put(id, receipt, kv.IfAbsent())
					return nil
				})
				return r.procs[0].prepareBoth(ctx, tx)
			})
		}
		require.NoError(t, request("committed", nil))

		err := n.Admin().SetLimit(ctx, node.LimitMemoryBytes, 64<<20)
		for i := 0; err == nil; i++ {
			_, err = n.KV("filler/").Put(ctx, fmt.Sprint(i), large[:800_000])
		}
		require.ErrorIs(t, err, consensus.ErrOverloaded)

		for id, repeat := range map[string]bool{"committed": true, "new": false} {
			err := request(id, large)
			require.ErrorIs(t, err, twophase.ErrAborted)
			require.ErrorIs(t, err, consensus.ErrOverloaded)
			require.Equal(t, repeat, errors.Is(err, kv.ErrConflict), err)
		}
	})
}
