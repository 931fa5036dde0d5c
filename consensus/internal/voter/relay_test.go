package voter_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/transport"
	"github.com/clatter-go/clatter/transport/memnet"
)

// LS-06, and its converse: the leader lives, and only this node does not reach it.
func TestWhoReachesAVoterButNotTheLeaderGoesOn(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, votes := range []bool{false, true} {
		for _, way := range []string{"both ways", "to the leader", "from the leader"} {
			name := map[bool]string{false: "a node without a vote, ", true: "a voter, "}[votes] + way
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := enginetest.New(t, 4, func(i int, cfg *config.Config) { cfg.Expect, cfg.NonVoter = 3, i == 3 })
					defer c.Stop()
					ctx, cancel := enginetest.Within(60 * time.Second)
					defer cancel()
					x := c.Nodes[3]
					require.NoError(t, x.Put(ctx, "before", "1"))
					lead := c.Leader()
					if votes {
						x = c.Follower()
						require.NoError(t, x.Put(ctx, "before", "1"))
					}
					if way != "from the leader" {
						c.Net.OneWay(x.Addr, lead.Addr)
					}
					if way != "to the leader" {
						c.Net.OneWay(lead.Addr, x.Addr)
					}
					began := time.Now()
					require.NoError(t, x.Put(ctx, "during", "2"))
					require.Less(t, time.Since(began), 1500*time.Millisecond, "before a session of 3 s would be lost")
					got, err := x.Get(ctx, "during")
					require.NoError(t, err)
					require.Equal(t, "2", got)
					for i := range 50 {
						began := time.Now()
						r, err := x.Do(ctx, command.OpAdd, &command.Add{Name: "n", Delta: 1})
						require.NoError(t, err)
						require.Equal(t, uint64(i+1), r.N)
						require.Less(t, time.Since(began), 100*time.Millisecond, "the way is known")
					}
					require.Equal(t, lead, c.Leader(), "nobody had to give way")

					c.Net.Heal()
					time.Sleep(10 * time.Second)
					require.NoError(t, x.Put(ctx, "after", "3"))
					require.Zero(t, relayed(c), "the direct way is taken again")
				})
			})
		}
	}
}

// A voter that passes on as many streams as it may, or hears no leader itself, refuses:
// another one is asked.
func TestAVoterThatCannotPassOnIsPassedBy(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 6, func(i int, cfg *config.Config) { cfg.Expect, cfg.Voters, cfg.NonVoter = 5, 5, i == 5 })
		defer c.Stop()
		ctx, cancel := enginetest.Within(60 * time.Second)
		defer cancel()
		x, lead := c.Nodes[5], c.Leader()
		require.NoError(t, x.Put(ctx, "before", "1"))
		var others []*enginetest.Node
		for _, n := range c.Nodes[:5] {
			if n != lead {
				others = append(others, n)
			}
		}
		full, deaf := others[0], others[1]
		full.Server().Relays().Store(voter.MaxRelays)
		defer full.Server().Relays().Store(0)
		c.CutPair(deaf, lead)
		for _, n := range append(others[2:3:3], lead) {
			c.CutPair(x, n)
		}
		var stream atomic.Pointer[transport.Stream] // the last one of x at that voter
		var open atomic.Int64                       // of x alone: deaf may relay through that voter too
		srv := others[3].Server()
		others[3].Config.Transport.Handle(transport.ClassCommand, func(ctx context.Context, from transport.Peer, st *transport.Stream) {
			if from.Name == x.Config.Name {
				stream.Store(st)
				open.Add(1)
				defer open.Add(-1)
			}
			srv.ServeCommands(ctx, from, st)
		})
		for i := range 8 { // whoever is asked first
			require.NoError(t, x.Put(ctx, "during", "2"))
			require.Positive(t, others[3].Server().Relays().Load(), "by the one voter that can")
			stream.Load().Cancel()
			time.Sleep(time.Duration(i) * 50 * time.Millisecond)
		}
		time.Sleep(10 * time.Second) // an express lane stays open for 5 s
		require.EqualValues(t, 1, open.Load(), "one stream at a time")
		require.EqualValues(t, voter.MaxRelays, full.Server().Relays().Load())
	})
}

func relayed(c *enginetest.Cluster) (n int64) {
	for _, nd := range c.Nodes {
		n += nd.Server().Relays().Load()
	}
	return n
}

// Half of the callers that lose their leader ask the voter that is about to follow it:
// that one must not go on waiting for the dead on their behalf.
func TestWhoLosesItsLeaderWritesAgainAsSoonAsThereIsAnother(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 3)
		defer c.Stop()
		ctx, cancel := enginetest.Within(300 * time.Second)
		defer cancel()
		for i := range 8 {
			for _, n := range c.Nodes {
				require.NoError(t, n.Put(ctx, "before", "1"))
			}
			lead := c.Leader()
			began := time.Now()
			if i%2 == 0 {
				lead.Kill()
			} else { // its connections end at once
				lead.Stop()
				c.Net.Isolate(lead.Addr)
			}
			var wg sync.WaitGroup
			for _, n := range c.Nodes {
				if n == lead {
					continue
				}
				wg.Go(func() {
					require.NoError(t, n.Put(ctx, "after", "2"))
					require.Less(t, time.Since(began), 1500*time.Millisecond, "an election, not the patience with the dead")
				})
			}
			wg.Wait()
			c.Net.Heal()
			lead.Start()
		}
	})
}

// Callers that do not read stop who passes their answers on, and with it the leader's streams to it.
// What the two say to each other as voters must go on.
func TestCallersThatDoNotReadCostTheirRelayNoLeader(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 4, func(i int, cfg *config.Config) { cfg.Expect, cfg.NonVoter = 3, i == 3 })
		defer c.Stop()
		c.Net.SetAll(memnet.Rule{Delay: time.Millisecond})
		ctx, cancel := enginetest.Within(60 * time.Second)
		defer cancel()
		x := c.Nodes[3]
		require.NoError(t, x.Put(ctx, "big", strings.Repeat("x", 900<<10)))
		lead, relay := c.Leader(), c.Follower()
		question := command.Encode(&command.Query{Kind: command.QueryKey, Name: "big"})
		var asked []byte
		for id := range uint64(4) {
			asked = wire.AppendFrame(asked, protocol.FrameQueries, protocol.AppendItem(nil, id+1, question))
		}
		for range 60 {
			s, err := x.Config.Transport.Open(ctx, relay.Config.Name, transport.ClassCommand)
			require.NoError(t, err)
			defer s.Cancel()
			require.NoError(t, s.WriteFrames(wire.AppendFrame(nil, protocol.FrameRelay, protocol.AppendHello(nil, lead.Replica().Hash()))))
			require.NoError(t, s.WriteFrames(asked))
		}
		for range 50 {
			time.Sleep(100 * time.Millisecond)
			require.False(t, relay.Replica().OutOfTouch(), "it hears its leader")
			require.True(t, lead == c.Leader())
		}
		require.EqualValues(t, 60, relay.Server().Relays().Load(), "out of touch with its leader it lets them go")
	})
}
