package lock_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/seam/primitive"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestDowngradeUsesHeadroomAndReleasesTheLockWhenNoneIsLeft(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const answers = 32 << 20
		n := nodetest.Single(t)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		first, err := n.RWMutex("first").Lock(ctx)
		require.NoError(t, err)
		second, err := n.RWMutex("second").Lock(ctx)
		require.NoError(t, err)

		// Another session swaps a large value, and acknowledges none of the answers.
		require.NoError(t, n.Admin().SetLimit(ctx, node.LimitSessionAnswerBytes, 1<<30))
		ballast, err := n.Session(ctx, time.Hour)
		require.NoError(t, err)
		swap := command.Encode(&command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "k", Value: make([]byte, kv.MaxValue), WantOld: true}}})
		for seq := range uint64(answers/kv.MaxValue + 1) {
			_, err = primitive.Keeper(n).Unobserved.Do(ctx, command.Cmd{Session: command.SessionID(ballast.ID()), Seq: seq + 1, Op: command.OpTxn, Body: swap}, nil)
			require.NoError(t, err)
		}

		require.NoError(t, n.Admin().SetLimit(ctx, node.LimitAnswerBytes, answers))
		_, err = n.Mutex("new").TryLock(ctx)
		require.ErrorIs(t, err, consensus.ErrOverloaded)
		read, err := n.RWMutex("first").Downgrade(ctx, first)
		require.NoError(t, err)

		require.NoError(t, n.Admin().SetLimit(ctx, node.LimitAnswerBytes, answers/2))
		_, err = n.RWMutex("second").Downgrade(ctx, second)
		require.ErrorIs(t, err, consensus.ErrOverloaded)
		require.NotErrorIs(t, err, lock.ErrLost)
		require.ErrorContains(t, err, string(node.LimitAnswerBytes))
		require.False(t, second.Valid())

		require.NoError(t, n.Admin().SetLimit(ctx, node.LimitAnswerBytes, 1<<30))
		_, err = n.RWMutex("second").Lock(ctx)
		require.NoError(t, err)
		require.NoError(t, read.Verify(ctx), "the session and its other holds continue")
	})
}
