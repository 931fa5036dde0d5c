package kv_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

// staleReader returns three voters, and a stale read by a node without a replica. The read's client
// disconnects after the given time. A round trip takes 10 ms.
func staleReader(t *testing.T) (*nodetest.Cluster, func(patience time.Duration) error) {
	c := nodetest.New(t, 4, nodetest.Links(memnet.Rule{Delay: 5 * ms}), nodetest.Configure(func(i int, cfg *node.Config) {
		cfg.Join, cfg.Expect, cfg.NonVoter = cfg.Join[:3], 3, i == 3
	}))
	keys := c.Node(3).KV("")
	_, err := keys.Put(t.Context(), "k", nil)
	require.NoError(t, err)

	return c, func(patience time.Duration) error {
		ctx, disconnect := context.WithCancel(t.Context())
		defer time.AfterFunc(patience, disconnect).Stop()
		_, err := keys.Get(ctx, "k", kv.Stale(time.Minute))
		return err
	}
}

func TestAnAbandonedStaleReadDoesNotSendOthersToADeadVoter(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, read := staleReader(t)
		c.Crash((c.Index(c.WaitLeader(t.Context())) + 1) % 3)
		for range 2 { // the first may include a handshake
			require.NoError(t, read(time.Minute))
		}

		for range 3 {
			require.Error(t, read(5*ms))
			require.NoError(t, read(100*ms))
		}
	})
}

func TestStaleReadsOfImpatientClientsLeaveADeadVoter(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	for dead := range 3 {
		synctest.Test(t, func(t *testing.T) {
			c, read := staleReader(t)
			for range 2 {
				require.NoError(t, read(time.Minute))
			}

			c.Crash(dead)
			if read(100*ms) != nil {
				require.NoError(t, read(100*ms))
			}
		})
	}
}
