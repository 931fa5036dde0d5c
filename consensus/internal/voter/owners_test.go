package voter_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/transport"
)

// During an election a node tries several ways to the leader, and a greeting that it has given up can arrive last.
func TestEventsReturnToALinkWhenALaterStreamEnds(t *testing.T) {
	t.Parallel()
	for _, owner := range []string{"the leader", "a follower"} {
		t.Run(owner, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := enginetest.New(t, 3)
				defer c.Stop()
				ctx, cancel := enginetest.Within(time.Minute)
				defer cancel()
				leader, other := c.Leader(), c.Follower()
				n := leader
				if owner == "a follower" {
					n = other
				}
				require.NoError(t, n.Put(ctx, "opens", "a session"))
				events := make(chan command.EventKind, 8)
				defer n.Engine.Client().Route(n.Session, func(e command.Event) { events <- e.Kind })()
				received := func() (kinds []command.EventKind) {
					for time.Sleep(time.Second); len(events) > 0; {
						kinds = append(kinds, <-events)
					}
					return kinds
				}
				received()

				late, err := other.Config.Transport.Open(ctx, leader.Config.Name, transport.ClassCommand)
				require.NoError(t, err)
				hello := protocol.AppendHello(nil, leader.Replica().Hash(), []command.SessionID{n.Session})
				require.NoError(t, late.WriteFrames(wire.AppendFrame(nil, protocol.FrameHello, hello)))
				typ, _, err := late.ReadFrame()
				require.NoError(t, err)
				require.Equal(t, protocol.FrameWelcome, typ)
				late.Cancel()
				require.Equal(t, []command.EventKind{command.EventResync}, received(), "the other stream may have taken events")

				_, err = n.Do(ctx, command.OpWant, &command.Want{Queue: "q", N: 1})
				require.NoError(t, err)
				_, err = n.Do(ctx, command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{}}})
				require.NoError(t, err)
				require.Equal(t, []command.EventKind{command.EventAssigned}, received())
			})
		})
	}
}
