package nodetest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/nodetest"
)

// A large value does not fit into the congestion window of a silent peer, so its write blocks until the
// connection times out.
func TestCloseDoesNotWaitForAWriteToASilentPeer(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := nodetest.New(t, 3)
				leader := c.Index(c.WaitLeader(t.Context()))
				closing, silent := leader, (leader+1)%3
				if role == "follower" {
					closing, silent = silent, closing
				}
				n := c.Node(closing)
				fill(t, n, 1, 1)

				c.Isolate(silent)
				ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
				defer cancel()
				_, err := n.KV("").Put(ctx, "large", make([]byte, 512<<10))
				require.Equal(t, role == "leader", err == nil, "only the leader still has a majority: %v", err)

				began := time.Now()
				require.NoError(t, n.Close())
				require.Less(t, time.Since(began), time.Second)
			})
		})
	}
}
