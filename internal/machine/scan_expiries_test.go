package machine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

func TestAReplicaDoesNotAnswerForTouchesBeforeItsSnapshot(t *testing.T) {
	m := New()
	since := func(clock uint64) command.Code {
		return m.Query(&command.Query{Kind: command.QueryExpiries, N: clock}).Code
	}
	m.clock = 10
	require.Equal(t, command.Unknown, since(10))
	m.ClusterVersion = version.ExpiryInWatches
	require.Equal(t, command.OK, since(10))

	m.ClusterVersion = version.First
	require.NoError(t, m.Restore(m.Encode()))
	m.ClusterVersion = version.ExpiryInWatches
	require.Equal(t, command.Compacted, since(10))
	require.Equal(t, command.OK, since(11))
}
