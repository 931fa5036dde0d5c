package voter

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/transport"
)

// The zero hash means that a node has no cluster. Two such nodes are not in the same one.
func TestTheZeroHashMatchesNoCluster(t *testing.T) {
	var none [protocol.HashSize]byte
	p := protocol.Parser{Rest: protocol.AppendHello(nil, none)}
	require.False(t, p.Hello(none))

	srv := NewServer(&config.Config{}, 0, protocol.NewLeaderHint(), &config.Versions{}, unjoined{})
	_, err := srv.answerLeader(t.Context(), transport.Peer{}, none[:])
	require.ErrorContains(t, err, "another cluster")
}

// unjoined is a node without a cluster.
type unjoined struct{ Host }

func (unjoined) Hash() (none [protocol.HashSize]byte) { return none }
