package barrier_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
)

// forgotten cuts a node off while the others change more than is remembered.
func forgotten(t *testing.T, c *nodetest.Cluster, cut int) {
	c.Isolate(cut)
	defer c.Heal()
	k := c.Node((cut + 1) % 3).KV("load/")
	for range 101 {
		_, err := k.Txn(t.Context(), func(tx *kv.Tx) error {
			for i := range 100 {
				tx.Put(fmt.Sprint(i), nil)
			}
			return nil
		})
		require.NoError(t, err)
	}
	time.Sleep(4 * time.Second) // its watches end, but not its session
}

func TestWhoWaitsGoesOnAfterACutOfManyChanges(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		cut := (c.Index(c.WaitLeader(t.Context())) + 1) % 3
		away, here := c.Node(cut), c.Node((cut+1)%3)
		ended := make(chan error, 1)
		for _, wait := range []struct {
			name        string
			away, other func() error
		}{
			{
				"latch",
				func() error { return away.Latch("l", 1).Wait(t.Context()) },
				func() error { return here.Latch("l", 1).CountDown(t.Context()) },
			}, {
				"enter",
				func() error { _, err := away.Barrier("b", 2).Enter(t.Context()); return err },
				func() error { _, err := here.Barrier("b", 2).Enter(t.Context()); return err },
			}, {
				"leave",
				func() error { return away.Barrier("b", 2).Leave(t.Context()) },
				func() error { return here.Barrier("b", 2).Leave(t.Context()) },
			},
		} {
			go func() { ended <- wait.away() }()
			time.Sleep(time.Second)
			forgotten(t, c, cut)
			time.Sleep(time.Second)
			require.NoError(t, wait.other(), wait.name)
			require.NoError(t, <-ended, wait.name)
		}
	})
}
