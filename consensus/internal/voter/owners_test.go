package voter_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/transport"
	"github.com/clatter-go/clatter/transport/memnet"
)

// requireEventsAfter disturbs the route of a session, on the leader and on a follower, and then assigns it a task.
func requireEventsAfter(t *testing.T, disturb func(ctx context.Context, t *testing.T, c *enginetest.Cluster, owner, other *enginetest.Node)) {
	for i, name := range []string{"the leader", "a follower"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := enginetest.New(t, 3)
				defer c.Stop()
				ctx, cancel := enginetest.Within(time.Minute)
				defer cancel()
				nodes := append([]*enginetest.Node{c.Leader()}, c.Others(c.Leader())...)
				owner := nodes[i]
				require.NoError(t, owner.Put(ctx, "opens", "a session"))
				events := make(chan command.EventKind, 8)
				defer owner.Engine.Client().Route(owner.Session, func(e command.Event) { events <- e.Kind })()
				time.Sleep(time.Second)

				disturb(ctx, t, c, owner, nodes[2])
				time.Sleep(time.Second)

				_, err := owner.Do(ctx, command.OpWant, &command.Want{Queue: "q", N: 1})
				require.NoError(t, err)
				_, err = owner.Do(ctx, command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{}}})
				require.NoError(t, err)
				time.Sleep(time.Second)
				require.Len(t, events, 1)
				require.Equal(t, command.EventAssigned, <-events)
			})
		})
	}
}

// During an election a node tries several ways to the leader, and a hello that it has given up can arrive last.
// Up to 0.9.0, a hello lists the node's sessions.
func TestALateHelloTakesNoEventsAway(t *testing.T) {
	t.Parallel()
	requireEventsAfter(t, func(ctx context.Context, t *testing.T, c *enginetest.Cluster, owner, other *enginetest.Node) {
		late, err := other.Config.Transport.Open(ctx, c.Leader().Config.Name, transport.ClassCommand)
		require.NoError(t, err)
		defer late.Cancel()

		hello := protocol.AppendSessions(protocol.AppendHello(nil, owner.Replica().Hash()), []command.SessionID{owner.Session})
		require.NoError(t, late.WriteFrames(wire.AppendFrame(nil, protocol.FrameHello, hello)))
		typ, _, err := late.ReadFrame()
		require.NoError(t, err)
		require.Equal(t, protocol.FrameWelcome, typ)
	})
}

func TestARenewalBringsEventsBackFromAnotherLink(t *testing.T) {
	t.Parallel()
	requireEventsAfter(t, func(ctx context.Context, t *testing.T, _ *enginetest.Cluster, owner, other *enginetest.Node) {
		renew := func(n *enginetest.Node) {
			body := command.Encode(&command.KeepAlive{Sessions: []command.SessionID{owner.Session}})
			_, err := n.Engine.Client().Do(ctx, command.Cmd{Op: command.OpKeepAlive, Body: body}, nil)
			require.NoError(t, err)
		}
		stop := other.Engine.Client().Route(owner.Session, func(command.Event) {})
		stop()
		time.Sleep(time.Second)

		renew(owner)
		renew(other) // it has no route any more, so its late renewal takes nothing
	})
}

// What a session reads after a resync can come from its own replica, and so does not wait for the frame that names it.
func TestTheLeaderKnowsARouteBeforeItsResync(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 4, func(i int, cfg *config.Config) { cfg.Expect, cfg.NonVoter = 3, i == 3 })
		defer c.Stop()
		ctx, cancel := enginetest.Within(time.Minute)
		defer cancel()
		owner := c.Nodes[3]
		_, err := owner.Do(ctx, command.OpWant, &command.Want{Queue: "q", N: 1})
		require.NoError(t, err)
		events := make(chan command.EventKind, 8)
		defer owner.Engine.Client().Route(owner.Session, func(e command.Event) { events <- e.Kind })()
		for _, voter := range c.Nodes[:3] {
			c.Net.Set(owner.Addr, voter.Addr, memnet.Rule{Delay: 20 * time.Millisecond})
		}

		c.Leader().Kill()
		require.Equal(t, command.EventResync, <-events)
		_, err = c.Leader().Do(ctx, command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{}}})
		require.NoError(t, err)
		time.Sleep(time.Second)
		require.Len(t, events, 1)
		require.Equal(t, command.EventAssigned, <-events)
	})
}
