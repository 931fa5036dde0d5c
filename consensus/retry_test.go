package consensus_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/outcome"
)

func answeredWith(value any, err error) error {
	return outcome.NewUnknownError(context.Canceled, func(context.Context) (any, error) { return value, err })
}

func TestRetryReportsTheOutcomeOfACallWithoutAResult(t *testing.T) {
	_, err := consensus.Retry[any](t.Context(), answeredWith(nil, nil))
	require.NoError(t, err)
	_, err = consensus.Retry[struct{}](t.Context(), answeredWith(nil, nil))
	require.NoError(t, err)
	_, err = consensus.Retry[any](t.Context(), answeredWith(nil, consensus.ErrDenied))
	require.ErrorIs(t, err, consensus.ErrDenied)
}

func TestRetryWithTheWrongTypeSaysThatTheCallSucceeded(t *testing.T) {
	_, err := consensus.Retry[string](t.Context(), answeredWith(int64(1), nil))
	require.EqualError(t, err, "retry: the call has succeeded, but its result is a int64, not a string: use Retry[int64]")
	require.NotErrorIs(t, err, consensus.ErrInvalid)
}
