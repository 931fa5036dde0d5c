package voter_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/forming"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/transport"
)

// Without these, build level 8 would give way where it should pause, and send a mark for each watch.
func TestANodeSendsWhatOnlyThePreviousReleaseReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := voterAndOutsider(t)
		defer c.Stop()
		voter, outsider := c.Nodes[0], c.Nodes[1]

		answer, err := outsider.Config.Transport.Call(t.Context(), voter.Config.Name, "group/meet", nil)
		require.NoError(t, err)
		var standing forming.Standing
		require.NoError(t, wire.Unmarshal(answer, &standing))
		require.True(t, standing.CanPause)

		ctx, cancel := context.WithCancel(t.Context())
		hellos := make(chan []byte, 1)
		voter.Config.Transport.Handle(transport.ClassWatch, func(_ context.Context, _ transport.Peer, s *transport.Stream) {
			_, hello, _ := s.ReadFrame() // the check below fails without it
			hellos <- append([]byte(nil), hello...)
			cancel()
		})
		for _, err := range outsider.Engine.Client().Watch(ctx, command.TopicKeys, "k", 0) {
			require.Error(t, err)
		}
		require.Equal(t, append(protocol.AppendHello(nil, voter.Replica().Hash()), protocol.FeatureProgress), <-hellos)
	})
}
