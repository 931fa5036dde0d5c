package kv_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

// The node's other reads wait behind each page.
func TestNoPageOfAScanFillsANarrowLinkForLong(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const keys, batch = 12_000, 100
		c := nodetest.New(t, 4, nodetest.Configure(func(i int, cfg *node.Config) {
			cfg.Pace, cfg.Expect = node.LAN, 3
			if i == 3 {
				cfg.NonVoter, cfg.Expect, cfg.Dir = true, 0, ""
			}
		}))
		for first := 0; first < keys; first += batch {
			_, err := c.Node(0).KV("").Txn(t.Context(), func(tx *kv.Tx) error {
				for i := range batch {
					tx.Put(fmt.Sprint("p/", first+i), make([]byte, 40))
				}
				return nil
			})
			require.NoError(t, err)
		}
		c.SetLinks(memnet.Rule{Delay: 20 * time.Millisecond, Rate: 250_000})

		read, last := 0, time.Now()
		for _, err := range c.Node(3).KV("p/").ScanRange(t.Context(), kv.Range{}) {
			require.NoError(t, err)
			require.Less(t, time.Since(last), 800*time.Millisecond, "after %d keys", read)
			read, last = read+1, time.Now()
		}
		require.Equal(t, keys, read)
	})
}
