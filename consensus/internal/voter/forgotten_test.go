package voter_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/transport"
)

// The state lists only the latest removals.
func TestAnUnlistedIDThatHasALogIsReportedAsRemovedOnlyWithAQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 3)
		defer c.Stop()
		lead := c.Leader()
		const id = 42
		ask := func(hasLog bool) byte {
			c.Gossip.Update("old", func(p *config.Peer) { p.Name, p.RaftID, p.Spoken = "old", id, hasLog })
			b, err := lead.Server().AnswerMembers(t.Context(), transport.Peer{Name: "old"}, voter.AppendIDRequest(lead.Replica().Hash(), id))
			require.NoError(t, err)
			return b[0]
		}
		require.Equal(t, voter.MemberUnknown, ask(false))
		require.Equal(t, voter.MemberRemoved, ask(true))
		c.Net.Isolate(lead.Addr)
		require.Equal(t, voter.MemberUnknown, ask(true), "the others may have added it")
	})
}
