package nodetest_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

// beginUntilLeader starts the voters, and returns as soon as one of them leads. The leader has yet to ask the
// others for their build levels.
func beginUntilLeader(t *testing.T, voters int) (u upgrading, leader int) {
	allVote := nodetest.Configure(func(_ int, c *node.Config) { c.Voters = voters })
	u = upgrading{nodetest.Empty(t, voters, allVote, nodetest.Links(memnet.Rule{Delay: time.Millisecond})), t, voters}
	for i := range voters {
		require.NoError(t, u.Begin(t.Context(), i))
	}

	for ctx := u.ctx(); ; time.Sleep(100 * time.Microsecond) {
		require.NoError(t, ctx.Err())
		for i := range voters {
			if s := u.status(i); s.Leader == u.Node(i).Name() {
				return u, i
			}
		}
	}
}

func TestATaskThatEndsBeforeANewClusterIsReadyIsNotMissed(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		u, leader := beginUntilLeader(t, 3)
		u.Isolate((leader + 1) % 3)
		defer time.AfterFunc(200*time.Millisecond, u.Heal).Stop()

		ctx := u.ctx()
		q, err := workqueue.Open[string](u.Node(leader), "jobs", workqueue.Config{MaxAttempts: 1})
		require.NoError(t, err)
		id, err := q.Submit(ctx, "first")
		require.NoError(t, err)
		go func() {
			_ = q.Handle(ctx, func(context.Context, *workqueue.Task[string]) error { return errors.New("failed") }, workqueue.Workers{N: 1})
		}()

		for end, err := range q.Ends(ctx, "") {
			require.NoError(t, err)
			require.Equal(t, id, end.Task.ID)
			break
		}
	})
}

func TestANewClusterThatLosesAVoterBeforeItHasAVersionServes(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		u, leader := beginUntilLeader(t, 3)
		u.Crash((leader + 1) % 3)

		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err := u.Node(leader).KV("").Put(ctx, "first", nil)
		require.NoError(t, err)
		require.Equal(t, version.Newest, u.status(leader).ClusterVersion)
	})
}
