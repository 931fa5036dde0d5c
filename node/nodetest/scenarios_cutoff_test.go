package nodetest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// Whoever has lost a lock learns that, and waits for nobody: his node may be cut off for long.
func TestWhoHasLostALockWaitsForNobody(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Configure(short))
		other, began := c.Index(c.WaitLeader(t.Context())), time.Now()
		away := (other + 1) % 3
		h, err := c.Node(away).Mutex("held").Lock(t.Context())
		require.NoError(t, err)
		did := make(chan error, 1)
		go func() {
			did <- c.Node(away).Mutex("done").Do(t.Context(), func(context.Context, *lock.Hold) error {
				time.Sleep(time.Minute) // it does not heed its ctx
				return nil
			})
		}()
		time.Sleep(time.Second)
		c.Isolate(away)
		<-h.Context().Done()
		require.NoError(t, h.Unlock(t.Context()))
		require.Less(t, time.Since(began), 30*time.Second, "nothing was left to free")
		_, err = c.Node(other).Mutex("done").Lock(t.Context())
		require.NoError(t, err)
		require.ErrorIs(t, <-did, lock.ErrLost)
		require.Less(t, time.Since(began), 2*time.Minute)
	})
}

func TestNodesThatAllHaveOneNameSaySo(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.Empty(t, 3, nodetest.Configure(func(_ int, c *node.Config) { c.Name = "copied" }))
		for i := range 3 {
			require.NoError(t, c.Begin(t.Context(), i))
		}
		for i := range 3 {
			require.ErrorIs(t, c.Node(i).Ready(limited(t)), node.ErrNameTaken)
		}
	})
}
