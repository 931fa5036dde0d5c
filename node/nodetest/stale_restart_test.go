package nodetest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestAStaleReadOnAStandbyThatRestartedAloneSaysThatItIsTooOld(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 4)
		time.Sleep(20 * time.Second)
		s, err := c.Node(0).Status(t.Context())
		require.NoError(t, err)
		standby := c.Index(s.Standbys[0])
		c.Crash(0, 1, 2, 3)
		require.NoError(t, c.Begin(t.Context(), standby))
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		_, err = c.Node(standby).KV("").Get(ctx, "k", kv.Stale(time.Second))
		require.ErrorAs(t, err, new(*consensus.StaleError))
	})
}
