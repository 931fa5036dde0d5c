package kv_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// changeTwoOf100 reads and writes two keys, chosen at random.
func changeTwoOf100(ctx context.Context, _ int, k *kv.KV) error {
	a := rand.N(100)
	b := (a + 1 + rand.N(99)) % 100
	_, err := k.Txn(ctx, func(tx *kv.Tx) error {
		for _, n := range []int{a, b} {
			_, _ = tx.Get(fmt.Sprint(n))
			tx.Put(fmt.Sprint(n), nil)
		}
		return nil
	})
	return err
}

// rates returns each node's commits a second during d.
func (s *contest) rates(d time.Duration) (rates [5]float64) {
	var before [5]int64
	for i := range before {
		before[i] = s.commits[i].Load()
	}
	time.Sleep(d)
	for i := range rates {
		rates[i] = float64(s.commits[i].Load()-before[i]) / d.Seconds()
	}
	return rates
}

// withDistantNode starts three voters, and a node without a replica if nodes is 4. That node, or else a
// follower, is 60 ms away from the others.
func withDistantNode(t *testing.T, nodes int) (c *nodetest.Cluster, leader, near, far int) {
	t.Helper()
	c = nodetest.New(t, nodes, nodetest.Links(roundTrip(2*ms)), nodetest.Configure(func(i int, cfg *node.Config) {
		cfg.Join, cfg.Expect, cfg.NonVoter = cfg.Join[:3], 3, i == 3
	}))
	leader = c.Index(c.WaitLeader(t.Context()))
	near, far = (leader+1)%3, max((leader+2)%3, 3*(nodes-3))

	for i := range nodes {
		if i != far {
			c.SetLink(i, far, roundTrip(60*ms))
			c.SetLink(far, i, roundTrip(60*ms))
		}
	}
	return c, leader, near, far
}

// Three nodes have 16 callers each. Time is fake, so the rates count round trips and not the machine's speed.
func TestADistantNodeNeitherStallsTheOthersNorStarves(t *testing.T) {
	testsize.Large(t)
	for name, tc := range map[string]struct {
		nodes int
		least float64 // share of their rate that the near nodes keep
	}{
		"a voter":                  {3, 0.4},
		"a node without a replica": {4, 0.1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c, leader, near, far := withDistantNode(t, tc.nodes)
				callers := make([]int, tc.nodes)
				callers[leader], callers[near] = 16, 16
				s := startContest(t, c, callers, changeTwoOf100)
				time.Sleep(100 * ms)
				alone := s.rates(500 * ms)

				callers = make([]int, tc.nodes)
				callers[far] = 16
				distant := startContest(t, c, callers, changeTwoOf100)
				time.Sleep(time.Second)
				before := distant.commits[far].Load()
				beside := s.rates(2 * time.Second)
				farRate := float64(distant.commits[far].Load()-before) / 2
				share := (beside[leader] + beside[near]) / (alone[leader] + alone[near])
				t.Logf("near nodes: %.0f/s alone, %.2f of that beside the distant node, which made %.0f/s", alone[leader]+alone[near], share, farRate)
				require.GreaterOrEqual(t, share, tc.least)
				require.GreaterOrEqual(t, farRate, 10.0)
			})
		})
	}
}

// The distant caller's keys change with every second call, and it pauses between its calls.
func TestADistantCallerWithChangingKeysGetsItsShareOfASharedKey(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, leader, _, far := withDistantNode(t, 3)
		callers := make([]int, 3)
		callers[leader], callers[far] = 1, 1
		var calls [3]int64
		s := startContest(t, c, callers, func(ctx context.Context, i int, k *kv.KV) error {
			if i == far {
				time.Sleep(2 * ms)
			}
			calls[i]++
			return book(ctx, k, 100*int64(i)+calls[i]/2%5)
		})

		time.Sleep(6 * time.Second)
		s.requireFair(t, callers)
	})
}
