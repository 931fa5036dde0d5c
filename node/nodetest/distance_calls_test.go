package nodetest_test

import (
	"context"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

const regionalTrip = 20 * time.Millisecond

// repeatCalls has four callers repeat a call until stop is called, and counts the calls that succeed.
func repeatCalls(t *testing.T, call webCall) (count *atomic.Int64, stop func()) {
	count = new(atomic.Int64)
	return count, runUntilStopped(t, func(ctx context.Context) {
		arrivals(ctx, 4, 1e9, func(ctx context.Context, i int) {
			for ctx.Err() == nil {
				time.Sleep(rand.N(regionalTrip / 2))
				if call(ctx, i) == nil {
					count.Add(1)
				}
			}
		})
	})
}

func TestLargeTasksShareARoundTrip(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	atDistance(t, regionalTrip, func(t *testing.T, c *webCluster) {
		rate := func(call webCall) float64 {
			count, stop := repeatCalls(t, call)
			defer stop()
			time.Sleep(time.Second)
			count.Store(0)
			time.Sleep(time.Second)
			return float64(count.Load())
		}

		leader := c.Node(c.leader)
		assert.Greater(t, rate(submitBytes(t, leader, "mail", 50_000))/rate(putBytes(leader, 50_000)), 0.9)
	})
}

func TestALockIsQuickOnALinkThatLargeTasksFill(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	const size = 50_000
	for name, limit := range map[string]time.Duration{"submits": 100 * time.Millisecond, "claims": 250 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			atDistance(t, regionalTrip, func(t *testing.T, c *webCluster) {
				n := c.Node(c.leader)
				if name == "claims" {
					filledQueue(t, n, workqueue.Config{}, 250, size)
					n = c.client
				}
				c.SetLinks(memnet.Rule{Delay: regionalTrip / 2, Rate: 1_250_000})
				if name == "claims" {
					workOn(t, n, workqueue.Config{}, workqueue.Workers{N: distantWorkers}, sleep20ms)
				} else {
					repeatCalls(t, submitBytes(t, n, "mail", size))
				}
				time.Sleep(2 * time.Second)

				took := make([]time.Duration, 21)
				for i := range took {
					began := time.Now()
					hold, err := n.Mutex("m").Lock(t.Context())
					require.NoError(t, err)
					took[i] = time.Since(began)
					require.NoError(t, hold.Unlock(t.Context()))
					time.Sleep(rand.N(100 * time.Millisecond))
				}
				slices.Sort(took)
				assert.Less(t, took[len(took)/2], limit)
			})
		})
	}
}

func TestADistantScanOfSmallKeysTakesFewRoundTrips(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	const keys, trip = 15_000, 150 * time.Millisecond
	atDistance(t, trip, func(t *testing.T, c *webCluster) {
		allAtOnce(t, keys/100, func(ctx context.Context, i int) error {
			return errorOf(c.Node(c.leader).KV("s/").Txn(ctx, func(tx *kv.Tx) error {
				for j := range 100 {
					tx.Put(fmt.Sprintf("%05d", 100*i+j), nil)
				}
				return nil
			}))
		})

		store := c.client.KV("s/")
		for name, scan := range map[string]iter.Seq2[kv.Entry, error]{
			"Scan":      store.Scan(t.Context(), ""),
			"ScanRange": store.ScanRange(t.Context(), kv.Range{}),
		} {
			began, count := time.Now(), 0
			for e, err := range scan {
				require.NoError(t, err)
				require.Equal(t, fmt.Sprintf("%05d", count), e.Key)
				count++
			}
			assert.Equal(t, keys, count, name)
			assert.Less(t, time.Since(began), 15*trip, "%s: pages of 1,000 keys take 30", name)
		}
	})
}
