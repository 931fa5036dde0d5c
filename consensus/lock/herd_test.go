package lock_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestAHerdThatGivesUpAtOnceCostsNobodyAnything(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		kept, err := n.Mutex("kept").Lock(t.Context())
		require.NoError(t, err)
		busy, err := n.Mutex("busy").Lock(t.Context(), lock.WithTTL(time.Minute))
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		const herd = 5000
		for i := range herd {
			if i%1000 == 0 { // a session can have 4096 calls without an answer
				time.Sleep(time.Second)
			}
			wg.Go(func() {
				if _, err := n.Mutex("busy").Lock(ctx); err == nil {
					t.Error("two have it")
				}
			})
		}
		time.Sleep(time.Second)
		info, err := n.Mutex("busy").Info(t.Context())
		require.NoError(t, err)
		require.Equal(t, herd, info.Waiting)
		cancel()
		wg.Wait()
		time.Sleep(time.Second)
		require.NoError(t, kept.Verify(t.Context()))
		info, err = n.Mutex("busy").Info(t.Context())
		require.NoError(t, err)
		require.Zero(t, info.Waiting)
		require.NoError(t, busy.Unlock(t.Context()))
	})
}
