package engine

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyVotersThatAreUpCanBeSpared(t *testing.T) {
	s := Status{Leader: "a", Lag: map[string]uint64{"b": 0, "d": 7}}
	require.Equal(t, 1, s.spare([]string{"a", "b", "d"}))
	require.Zero(t, s.spare([]string{"a", "b", "c"}), "c is dead and b may not fail")
	require.Equal(t, 1, (&Status{}).spare([]string{"a", "b", "c"}), "who does not lead does not know who is up")
}
