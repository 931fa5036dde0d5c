// Package fencetest holds the checks that every [lock.Fence] must pass.
package fencetest

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
)

// RefusesStale checks that an unused fence refuses stale tokens and bad input.
func RefusesStale(t *testing.T, f lock.Fence) {
	ctx := t.Context()
	require.NoError(t, f.Admit(ctx, "db", 5))
	require.NoError(t, f.Admit(ctx, "db", 5), "the same holder writes again")
	require.NoError(t, f.Admit(ctx, "db", 7), "one token in between was never used")
	err := f.Admit(ctx, "db", 6)
	require.ErrorIs(t, err, lock.ErrStaleToken)
	require.ErrorContains(t, err, "token 6 after 7")
	ran := false
	require.ErrorIs(t, f.Run(ctx, "db", 6, func(context.Context) error { ran = true; return nil }), lock.ErrStaleToken)
	require.False(t, ran)
	why := errors.New("fn says so")
	require.ErrorIs(t, f.Run(ctx, "db", 1<<63-1, func(context.Context) error { return why }), why)
	require.ErrorIs(t, f.Admit(ctx, "db", 1<<63-2), lock.ErrStaleToken, "the largest token there can be fits")

	for _, name := range []string{"DB", "dB", "d%62", "db ", "x'; DROP TABLE fences; --", `\`, "Füße", strings.Repeat("Ü", 128)} {
		require.NoError(t, f.Admit(ctx, name, 1), "%q is a resource of its own", name)
		require.NoError(t, f.Admit(ctx, name, 2), "%q", name)
		require.ErrorIs(t, f.Admit(ctx, name, 1), lock.ErrStaleToken, "%q", name)
	}
	for _, name := range []string{"", "a\nb", "\xff", strings.Repeat("x", 257)} {
		require.ErrorIs(t, f.Admit(ctx, name, 1), consensus.ErrInvalid, "%q", name)
	}
	for _, token := range []lock.Token{0, 1 << 63} {
		require.ErrorIs(t, f.Admit(ctx, "db", token), consensus.ErrInvalid)
		require.ErrorIs(t, f.Run(ctx, "db", token, func(context.Context) error { return nil }), consensus.ErrInvalid)
	}
	require.ErrorIs(t, f.Run(ctx, "db", 1, nil), consensus.ErrInvalid)

	ended, cancel := context.WithCancelCause(ctx)
	cancel(why)
	require.ErrorIs(t, f.Admit(ended, "late", 1), why)
	require.ErrorIs(t, f.Run(ended, "late", 1, func(context.Context) error { ran = true; return nil }), why)
	require.False(t, ran)
}
