package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnAgentThatRefusesItsAPIDoesNotClaimToRun(t *testing.T) {
	t.Parallel()
	r := shell{}.run(t, "agent", "--listen=127.0.0.1:0", "--api=127.0.0.1:0")
	require.Equal(t, exitUsage, r.code)
	require.Empty(t, r.stdout)
	require.Contains(t, r.stderr, "--in-memory")
}
