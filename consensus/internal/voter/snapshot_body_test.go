package voter_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func snapshotBytes(t *testing.T, n *enginetest.Node) int64 {
	_, body, err := n.Replica().Log().OpenSnapshot()
	require.NoError(t, err)
	defer func() { require.NoError(t, body.Close()) }()
	size, err := body.Bytes()
	require.NoError(t, err)
	return size
}

func TestAVoterWithoutADirectoryKeepsALargeSnapshotOnlyWhileAPeerNeedsIt(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 3, func(_ int, cfg *config.Config) {
			cfg.Dir, cfg.Retain = "", config.Retention{Entries: 20, Snapshot: 64 << 10, Trail: 32 << 10, Keep: 128 << 10}
		})
		defer c.Stop()
		ctx, cancel := enginetest.Within(5 * time.Minute)
		defer cancel()
		late := c.Others(c.Leader())[0]
		c.Net.Isolate(late.Addr)
		beyond(c, ctx, late)
		lead := c.Leader()
		// The last entry is then that of the snapshot, whose body has to be made again.
		for i := 0; ; i++ {
			require.NoError(t, lead.Put(ctx, "last", fmt.Sprint(i)))
			time.Sleep(10 * time.Millisecond)
			newest, err := lead.Replica().Log().Snapshot()
			require.NoError(t, err)
			if newest.GetMetadata().GetIndex() == lead.Replica().Applied().Load() {
				break
			}
		}
		require.Zero(t, snapshotBytes(t, lead))

		c.Net.Heal()
		c.Converge(ctx)
		require.NotZero(t, late.Replica().Installed().Load())
		time.Sleep(time.Second)
		for _, n := range c.Nodes {
			require.NoError(t, n.Engine.Err())
			require.Zero(t, snapshotBytes(t, n), n.Config.Name)
		}
	})
}
