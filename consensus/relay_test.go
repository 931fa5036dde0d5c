package consensus

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/transport"
	"github.com/clatter-go/clatter/transport/memnet"
)

// LS-06, and its converse: the leader lives, and only this node does not reach it.
func TestWhoReachesAVoterButNotTheLeaderGoesOn(t *testing.T) {
	for _, votes := range []bool{false, true} {
		for _, way := range []string{"both ways", "to the leader", "from the leader"} {
			name := map[bool]string{false: "a node without a vote, ", true: "a voter, "}[votes] + way
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newCluster(t, 4, func(i int, cfg *Config) { cfg.Expect, cfg.NonVoter = 3, i == 3 })
					defer c.stop()
					ctx, cancel := within(60 * time.Second)
					defer cancel()
					x := c.nodes[3]
					require.NoError(t, x.put(ctx, "before", "1"))
					lead := c.leader()
					if votes {
						x = c.follower()
						require.NoError(t, x.put(ctx, "before", "1"))
					}
					if way != "from the leader" {
						c.net.OneWay(x.addr, lead.addr)
					}
					if way != "to the leader" {
						c.net.OneWay(lead.addr, x.addr)
					}
					began := time.Now()
					require.NoError(t, x.put(ctx, "during", "2"))
					require.Less(t, time.Since(began), 1500*time.Millisecond, "before a session of 3 s would be lost")
					got, err := x.get(ctx, "during")
					require.NoError(t, err)
					require.Equal(t, "2", got)
					for i := range 50 {
						began := time.Now()
						r, err := x.do(ctx, machine.OpAdd, &machine.Add{Name: "n", Delta: 1})
						require.NoError(t, err)
						require.Equal(t, uint64(i+1), r.N)
						require.Less(t, time.Since(began), 100*time.Millisecond, "the way is known")
					}
					require.Equal(t, lead, c.leader(), "nobody had to give way")

					c.net.Heal()
					time.Sleep(10 * time.Second)
					require.NoError(t, x.put(ctx, "after", "3"))
					require.Zero(t, relayed(c), "the direct way is taken again")
				})
			})
		}
	}
}

// A voter that passes on as many streams as it may, or hears no leader itself, refuses:
// another one is asked.
func TestAVoterThatCannotPassOnIsPassedBy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 6, func(i int, cfg *Config) { cfg.Expect, cfg.Voters, cfg.NonVoter = 5, 5, i == 5 })
		defer c.stop()
		ctx, cancel := within(60 * time.Second)
		defer cancel()
		x, lead := c.nodes[5], c.leader()
		require.NoError(t, x.put(ctx, "before", "1"))
		var others []*node
		for _, n := range c.nodes[:5] {
			if n != lead {
				others = append(others, n)
			}
		}
		full, deaf := others[0], others[1]
		full.server().relays.Store(maxRelays)
		defer full.server().relays.Store(0)
		c.cutPair(deaf, lead)
		for _, n := range append(others[2:3:3], lead) {
			c.cutPair(x, n)
		}
		var stream atomic.Pointer[transport.Stream] // the last one of x at that voter
		srv := others[3].server()
		others[3].cfg.Transport.Handle(transport.ClassCommand, func(ctx context.Context, from transport.Peer, st *transport.Stream) {
			if from.Name == x.cfg.Name {
				stream.Store(st)
			}
			srv.serveCommands(ctx, from, st)
		})
		for i := range 8 { // whoever is asked first
			require.NoError(t, x.put(ctx, "during", "2"))
			require.Positive(t, others[3].server().relays.Load(), "by the one voter that can")
			stream.Load().Cancel()
			time.Sleep(time.Duration(i) * 50 * time.Millisecond)
		}
		time.Sleep(5 * time.Second)
		require.EqualValues(t, 1, others[3].server().relays.Load(), "one stream at a time")
		require.EqualValues(t, maxRelays, full.server().relays.Load())
	})
}

func relayed(c *cluster) (n int64) {
	for _, nd := range c.nodes {
		n += nd.server().relays.Load()
	}
	return n
}

// Half of the callers that lose their leader ask the voter that is about to follow it:
// that one must not go on waiting for the dead on their behalf.
func TestWhoLosesItsLeaderWritesAgainAsSoonAsThereIsAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stop()
		ctx, cancel := within(300 * time.Second)
		defer cancel()
		for i := range 8 {
			for _, n := range c.nodes {
				require.NoError(t, n.put(ctx, "before", "1"))
			}
			lead := c.leader()
			began := time.Now()
			if i%2 == 0 {
				lead.kill()
			} else { // its connections end at once
				lead.stop()
				c.net.Isolate(lead.addr)
			}
			var wg sync.WaitGroup
			for _, n := range c.nodes {
				if n == lead {
					continue
				}
				wg.Go(func() {
					require.NoError(t, n.put(ctx, "after", "2"))
					require.Less(t, time.Since(began), 1500*time.Millisecond, "an election, not the patience with the dead")
				})
			}
			wg.Wait()
			c.net.Heal()
			lead.start()
		}
	})
}

// Callers that do not read stop who passes their answers on, and with it the leader's streams to it.
// What the two say to each other as voters must go on.
func TestCallersThatDoNotReadCostTheirRelayNoLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4, func(i int, cfg *Config) { cfg.Expect, cfg.NonVoter = 3, i == 3 })
		defer c.stop()
		c.net.SetAll(memnet.Rule{Delay: time.Millisecond})
		ctx, cancel := within(60 * time.Second)
		defer cancel()
		x := c.nodes[3]
		require.NoError(t, x.put(ctx, "big", strings.Repeat("x", 900<<10)))
		lead, relay := c.leader(), c.follower()
		question := machine.Encode(&machine.Query{Kind: machine.QueryKey, Name: "big"})
		var asked []byte
		for id := range uint64(4) {
			asked = wire.AppendFrame(asked, frameQueries, appendItem(nil, id+1, question))
		}
		for range 60 {
			s, err := x.cfg.Transport.Open(ctx, relay.cfg.Name, transport.ClassCommand)
			require.NoError(t, err)
			defer s.Cancel()
			require.NoError(t, s.WriteFrames(wire.AppendFrame(nil, frameRelay, appendHello(nil, lead.replica().hash, nil))))
			require.NoError(t, s.WriteFrames(asked))
		}
		for range 50 {
			time.Sleep(100 * time.Millisecond)
			require.False(t, relay.replica().OutOfTouch(), "it hears its leader")
			require.True(t, lead == c.leader())
		}
		require.EqualValues(t, 60, relay.server().relays.Load(), "out of touch with its leader it lets them go")
	})
}
