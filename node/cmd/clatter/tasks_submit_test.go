package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSubmittingNullWarnsOfTheZeroPayload(t *testing.T) {
	t.Parallel()
	c := shared(t)
	r := c.run(t, "tasks", "submit", "null-payload", "null\n", "--create")
	require.Equal(t, exitOK, r.code)
	require.Contains(t, r.stderr, "zero value")
	c.ok(t, "queues", "delete", "null-payload", "--force", "--yes")
}
