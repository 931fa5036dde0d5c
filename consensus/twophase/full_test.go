package twophase_test

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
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
