package kv_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/site"
)

// twoSites returns a site of five nodes, of which the last has no replica, and its keys as another site
// 100 ms away sees them. serve starts a gateway.
func twoSites(t *testing.T, gateways ...int) (nyc *nodetest.Cluster, remote *kv.KV, serve func(int)) {
	t.Helper()
	w := nodetest.NewWAN(t)
	fra := w.Cluster(1)
	nyc = w.Cluster(5, nodetest.Configure(func(i int, cfg *node.Config) {
		cfg.Join, cfg.Expect, cfg.NonVoter = cfg.Join[:3], 3, i == 4
	}))
	w.SetRoundTrip(fra, nyc, 100*ms)
	join := []string{fra.GatewayAddr(0)}
	for _, i := range gateways {
		join = append(join, nyc.GatewayAddr(i))
	}
	start := func(c *nodetest.Cluster, name string, i int) {
		n, cfg := c.Node(i), site.Config{Site: name, Listen: c.GatewayAddr(i), Join: join, Export: site.Export{Write: []string{"hot"}}}
		go func() { _ = site.Serve(t.Context(), n, cfg) }() // it ends with its node
	}
	start(fra, "fra", 0)
	start(nyc, "nyc", gateways[0])
	remote = site.Open(fra.Node(0)).At("nyc").KV("")
	_, err := kv.MapOf[int](remote).Put(t.Context(), "hot", 0)
	require.NoError(t, err)
	return nyc, remote, func(i int) { start(nyc, "nyc", i) }
}

// Two lost runs and one in a turn take two round trips each. The claim and one query take two more.
func TestATurnThroughAGatewayWithoutAReplicaCostsTwoRoundTrips(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nyc, remote, _ := twoSites(t, 4)
		began := time.Now()
		_, err := kv.MapOf[int](remote).Update(t.Context(), "hot", overtaken(t, nyc.Node(0).KV(""), 2, func() {}))
		require.NoError(t, err)
		require.Less(t, time.Since(began), 880*ms)
	})
}

func TestATransactionInItsTurnWaitsForAGatewayThatIsCutOff(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nyc, remote, serve := twoSites(t, 0, 3)
		serve(3)
		time.Sleep(10 * time.Second)
		nyc.Partition([]int{0, 1, 2, 4}, []int{3})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		runs := 0
		_, err := remote.Txn(ctx, func(tx *kv.Tx) error {
			if runs++; runs == 3 { // in its turn
				nyc.Crash(0)
				time.AfterFunc(20*time.Second, nyc.Heal)
			}
			if _, err := tx.Get("hot"); err != nil {
				return err
			}
			tx.Put("hot", nil)
			if runs < 3 {
				_, err := nyc.Node(1).KV("").Put(ctx, "hot", nil)
				return err
			}
			return nil
		})
		time.Sleep(20 * time.Second)
		require.NoError(t, err)
	})
}
