package main

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAFailureToFormIsAnError(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := form(ctx, 3)
	require.ErrorIs(t, err, context.Canceled)
}
