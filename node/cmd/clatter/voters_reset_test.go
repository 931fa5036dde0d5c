package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestVotersResetAsksFirstAndRefusesAClusterWithALeader(t *testing.T) {
	t.Parallel()
	c := shared(t)
	require.Contains(t, c.fails(t, exitUsage, "voters", "reset"), "add --yes")
	require.Contains(t, c.fails(t, exitConflict, "voters", "reset", "--yes"), "has a leader")
}
