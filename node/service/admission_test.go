package service_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
)

func TestAFullServiceRefusesFurtherInstances(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, n := t.Context(), nodetest.Single(t)
		keys := []string{"orders/n0/restarted:1"}
		for i := range service.MaxInstances - 4 {
			keys = append(keys, fmt.Sprint("orders/other/a:", i+1))
		}
		for batch := range slices.Chunk(keys, kv.MaxOps) {
			_, err := n.KV(service.Prefix).Txn(ctx, func(tx *kv.Tx) error {
				for _, key := range batch {
					tx.Put(key, nil)
				}
				return nil
			})
			require.NoError(t, err)
		}

		c := open(t, n)
		regs, errs := make([]*service.Registration, 8), make([]error, 8)
		var wg sync.WaitGroup
		for i := range regs {
			wg.Go(func() {
				regs[i], errs[i] = c.Register(ctx, service.Instance{Name: "orders", Addr: fmt.Sprint("b:", i+1)})
			})
		}
		wg.Wait()
		regs = slices.DeleteFunc(regs, func(r *service.Registration) bool { return r == nil })
		require.Len(t, regs, 3)
		for _, err := range slices.DeleteFunc(errs, func(err error) bool { return err == nil }) {
			require.ErrorIs(t, err, consensus.ErrOverloaded)
			require.ErrorContains(t, err, `register service "orders"`)
			require.ErrorContains(t, err, "has 10000 instances, and the limit is 10000")
		}

		register(t, c, "restarted:1") // it replaces a record
		registerAs(t, c, service.Instance{Name: "orders2", Addr: "b:1"})
		require.NoError(t, regs[0].Drain(ctx, "deploy"))
		require.NoError(t, regs[0].Close(ctx))
		register(t, c, "c:1")
	})
}
