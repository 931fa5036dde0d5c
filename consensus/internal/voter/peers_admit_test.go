package voter

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/transport"
)

// Protocol 29: a directory that was rolled back or copied does not speak for its raft
// id once a later start has, and no other name does.
func TestARaftIdIsSpokenForByTheLatestStartOfOneName(t *testing.T) {
	p := newPeers()
	require.True(t, p.admit(7, transport.Peer{Name: "a", Boot: 5}))
	require.True(t, p.admit(7, transport.Peer{Name: "a", Boot: 5}), "its other connection")
	require.False(t, p.admit(7, transport.Peer{Name: "a", Boot: 4}), "an older start")
	require.False(t, p.admit(7, transport.Peer{Name: "b", Boot: 9}), "another node")
	require.True(t, p.admit(7, transport.Peer{Name: "a", Boot: 6}), "a restart")
	require.False(t, p.admit(7, transport.Peer{Name: "a", Boot: 5}), "what the restart replaced")
	require.True(t, p.admit(8, transport.Peer{Name: "a", Boot: 1}), "ids are told apart")
}
