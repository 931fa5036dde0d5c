package kv_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node/nodetest"
)

// book changes an account and the key that all accounts share, which sorts after it.
func book(ctx context.Context, k *kv.KV, account int64) error {
	_, err := k.Txn(ctx, func(tx *kv.Tx) error {
		for _, key := range []string{fmt.Sprint("account/", account), "total"} {
			_, _ = tx.Get(key)
			tx.Put(key, nil)
		}
		return nil
	})
	return err
}

func TestEveryNodeGetsItsShareOfASharedSecondKey(t *testing.T) {
	inContendedCluster(t, func(t *testing.T, c *nodetest.Cluster, leader int) {
		callers := []int{1, 1, 1}
		callers[leader] = 16
		var accounts atomic.Int64
		startContest(t, c, callers, func(ctx context.Context, _ int, k *kv.KV) error {
			return book(ctx, k, accounts.Add(1))
		}).requireFair(t, callers)
	})
}

func TestANodeWithManyCallersThatStopsDelaysTheOthersForOneTurn(t *testing.T) {
	for fault, limit := range map[string]time.Duration{"crashes": time.Second, "leaves": 100 * ms} {
		t.Run(fault, func(t *testing.T) {
			inContendedCluster(t, func(t *testing.T, c *nodetest.Cluster, leader int) {
				victim := (leader + 1) % 3
				ctx, cancel := context.WithCancel(t.Context())
				var work sync.WaitGroup
				defer work.Wait()
				defer cancel()
				k := c.Node(victim).KV("")
				for account := range int64(16) {
					work.Go(func() {
						for err := error(nil); err == nil; {
							err = book(ctx, k, account)
						}
					})
				}
				time.Sleep(100 * ms)
				if fault == "crashes" {
					c.Crash(victim)
				} else {
					require.NoError(t, c.Node(victim).Leave(t.Context()))
				}
				began := time.Now()
				require.NoError(t, book(t.Context(), c.Node(leader).KV(""), -1))
				require.Less(t, time.Since(began), limit)
			})
		})
	}
}
