package client_test

import (
	"flag"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/transport/memnet"
)

var failovers = flag.Int("failovers", 6, "leaders that the failover tests kill")

// failover kills the leader of a new cluster, and returns how long the next write took on another
// voter and on a node without a replica. Gossip does not report the death.
func failover(t *testing.T, round int, prepare func(*enginetest.Node)) (voter, outsider time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 4, func(i int, cfg *config.Config) { cfg.Expect, cfg.NonVoter, cfg.Pace = 3, i == 3, config.LAN })
		defer c.Stop()
		c.Net.SetAll(memnet.Rule{Delay: 250 * time.Microsecond})
		ctx, cancel := enginetest.Within(time.Minute)
		defer cancel()
		lead := c.Leader()
		for _, n := range c.Nodes {
			prepare(n)
			require.NoError(t, n.Put(ctx, "k", "before"))
		}
		time.Sleep(time.Second + time.Duration(round)*37*time.Millisecond%time.Second) // all phases of the timers
		c.Net.Isolate(lead.Addr)
		killed := time.Now()
		var wg sync.WaitGroup
		for n, took := range map[*enginetest.Node]*time.Duration{c.Others(lead)[0]: &voter, c.Nodes[3]: &outsider} {
			wg.Go(func() {
				assert.NoError(t, n.Put(ctx, "k", "after"))
				*took = time.Since(killed)
			})
		}
		wg.Wait()
	})
	return voter, outsider
}

func TestANodeWithoutAReplicaWritesAgainAsSoonAsAVoterDoes(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	var voters, outsiders []time.Duration
	for round := range *failovers {
		voter, outsider := failover(t, round, func(*enginetest.Node) {})
		// An election with a split vote can outlast one wait for the successor.
		if voter < 2*config.LAN.ElectionTimeout() {
			assert.Less(t, outsider, voter+10*time.Millisecond)
		}
		voters, outsiders = append(voters, voter), append(outsiders, outsider)
	}
	for name, took := range map[string][]time.Duration{"voter": voters, "node without a replica": outsiders} {
		slices.Sort(took)
		t.Logf("%s: p50 %v, p90 %v, slowest %v", name, took[len(took)/2], took[len(took)*9/10], took[len(took)-1])
	}
}
