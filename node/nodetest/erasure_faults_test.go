package nodetest_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

func TestErasureGoesOnAfterARestartWithASpareSegment(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 1)
		limitErasure(t, c.Node(0))
		for range 40 { // several segments
			require.NoError(t, errorOf(c.Node(0).KV("").Put(t.Context(), "k", make([]byte, 500_000))))
		}
		require.Eventually(t, func() bool {
			names, _ := c.Disk(0).List("/data/consensus/raft")
			return slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, ".spare") })
		}, time.Minute, time.Second)

		c.Crash(0)
		c.Restart(0)
		writeAndDelete(t, c.Node(0))
		time.Sleep(erasureLimit + idleAnswers)
		require.Empty(t, filesWithPrivateData(t, c.Disk(0), "/data"))
	})
}

// disturbAVoter crashes or cuts off one of three voters for a while, fills its disk, or restarts all.
func disturbAVoter(c *nodetest.Cluster, r *rand.Rand) {
	i, d := r.IntN(3), time.Duration(r.IntN(9000))*time.Millisecond
	switch r.IntN(4) {
	case 0:
		c.Crash(i)
		time.Sleep(d)
		c.Restart(i)
	case 1:
		c.Isolate(i)
		time.Sleep(d)
		c.Heal()
	case 2:
		c.Disk(i).Room(int64(r.IntN(200_000)))
		time.Sleep(d)
		c.Disk(i).Room(1 << 40)
	default:
		c.Crash(0, 1, 2)
		c.Restart(0, 1, 2)
	}
}

// writeAndDeleteUntil returns the acknowledged keys that it has not deleted.
func writeAndDeleteUntil(ctx context.Context, n *node.Node) (kept []string) {
	store := n.KV("")
	for i := 0; ctx.Err() == nil; i++ {
		call, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		if key := fmt.Sprint("kept/", i); errorOf(store.Put(call, key, make([]byte, 2000))) == nil {
			kept = append(kept, key)
		}
		if key := fmt.Sprint("users/", private, i); errorOf(store.Put(call, key, []byte(private))) == nil {
			_, _ = store.Delete(call, key) // the test deletes what is left
		}
		cancel()
		time.Sleep(100 * time.Millisecond)
	}
	return kept
}

func TestErasureLosesNothingUnderFaults(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for seed := range testsize.Pick[uint64](1, 30) {
		synctest.Test(t, func(t *testing.T) {
			lastIsClient := nodetest.Configure(func(i int, cfg *node.Config) { cfg.ClientOnly = i == 3 })
			c := nodetest.New(t, 4, nodetest.Links(memnet.Rule{Delay: 2 * time.Millisecond}), lastIsClient)
			n, r := c.Node(3), rand.New(rand.NewPCG(seed, 1))
			limitErasure(t, n)

			ctx, stop := context.WithCancel(t.Context())
			var kept []string
			var writer sync.WaitGroup
			writer.Go(func() { kept = writeAndDeleteUntil(ctx, n) })
			for range 14 {
				disturbAVoter(c, r)
				time.Sleep(time.Duration(r.IntN(4000)) * time.Millisecond)
			}
			stop()
			writer.Wait()

			time.Sleep(idleAnswers)
			require.NoError(t, errorOf(n.KV("").DeletePrefix(t.Context(), "users/")))
			time.Sleep(erasureLimit + idleAnswers)
			for i := range 3 {
				require.Empty(t, filesWithPrivateData(t, c.Disk(i), "/data"), "seed %d, node %d", seed, i)
			}
			require.NotEmpty(t, kept)
			for _, key := range kept {
				require.NoError(t, errorOf(n.KV("").Get(t.Context(), key)), "seed %d", seed)
			}
		})
	}
}
