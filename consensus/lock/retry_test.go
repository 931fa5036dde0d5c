package lock_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node/nodetest"
)

// What is under way stays so, whatever becomes of the question.
func TestWhoAsksForAnOutcomeInVainIsNotToldThatNothingHappens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		h, err := n.Mutex("m").Lock(t.Context())
		require.NoError(t, err)
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		err = h.Unlock(gone) // which goes on in the background
		for range 3 {
			unknown, ok := errors.AsType[*consensus.UnknownError](err)
			require.True(t, ok, "%v", err)
			require.NotErrorIs(t, err, consensus.ErrNoQuorum)
			err = unknown.Retry(gone)
		}
		unknown, ok := errors.AsType[*consensus.UnknownError](err)
		require.True(t, ok, "%v", err)
		require.NoError(t, unknown.Retry(t.Context()))
	})
}
