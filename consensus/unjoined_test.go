package consensus

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/transport"
)

// The zero hash means that a node has no cluster. Two such nodes are not in the same one.
func TestTheZeroHashMatchesNoCluster(t *testing.T) {
	var none [hashBytes]byte
	p := parser{b: appendHello(nil, none, nil)}
	require.False(t, p.hello(none))

	srv := newServer(&Config{}, 0, newCompass(), &versions{}, unjoined{})
	_, err := srv.answerLeader(t.Context(), transport.Peer{}, none[:])
	require.ErrorContains(t, err, "another cluster")
}

// unjoined is a node without a cluster.
type unjoined struct{ voterHost }

func (unjoined) Hash() (none [hashBytes]byte) { return none }
