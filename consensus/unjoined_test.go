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

	e := &Engine{founder: &founder{}, client: &Client{}}
	_, err := e.answerLeader(t.Context(), transport.Peer{}, none[:])
	require.ErrorContains(t, err, "another cluster")
}
