package access_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestAPrefixRoleTakesTurnsAtTheKeysThatItMayWrite(t *testing.T) {
	testsize.Medium(t)
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		leader := c.Node(c.Index(c.WaitLeader(ctx))).KV("")
		var over atomic.Bool
		var rival sync.WaitGroup
		defer rival.Wait()
		defer over.Store(true)
		var commits atomic.Int64
		rival.Go(func() {
			for !over.Load() {
				_, err := kv.MapOf[int](leader).Update(ctx, "app/hot", func(*int) error { return nil })
				if !assert.NoError(t, err) {
					return
				}
				commits.Add(1)
			}
		})

		// The first runs lose on a key that the role may only read, so their claim is denied.
		soon, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		runs := 0
		update := func(tx *kv.Tx) error {
			_, _ = tx.Get("config/mode")
			if runs++; runs <= 2 {
				_, err := leader.Put(ctx, "config/mode", nil)
				return errors.Join(err, readAndWrite(tx, "app/cold"))
			}
			err := readAndWrite(tx, "app/hot")
			if err == nil && runs == 3 { // This run must lose too, because a caller that wins its races asks for no turn.
				_, err = kv.MapOf[int](leader).Put(ctx, "app/hot", 0)
			}
			return err
		}
		var before int64
		for i := range 22 {
			if i == 2 {
				before = commits.Load()
			}
			_, err := c.Node(app).KV("").Txn(soon, update)
			require.NoError(t, err)
		}
		require.Less(t, commits.Load()-before, int64(40))
	})
}

func readAndWrite(tx *kv.Tx, key string) error {
	e, err := tx.Get(key)
	if errors.Is(err, kv.ErrNotFound) {
		e.Value, err = []byte{0}, nil
	}
	tx.Put(key, e.Value)
	return err
}
