package turn

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/command"
)

// stuckCluster accepts every claim and always has another ahead of it.
type stuckCluster struct{}

func (stuckCluster) Claim(context.Context, *command.Turn) error { return nil }
func (stuckCluster) Go(func(context.Context))                   {}

func (stuckCluster) Query(context.Context, *command.Query) (command.Result, error) {
	return command.Result{Body: command.Encode(&command.TurnPlace{Ahead: 1})}, nil
}

func (c stuckCluster) QueryStale(ctx context.Context, q *command.Query, _ protocol.Staleness) (command.Result, error) {
	return c.Query(ctx, q)
}

func TestACallerStopsWaitingInAQueueThatStandsStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		var c Caller
		require.Equal(t, None, c.Wait(ctx, Of(NewOwner(stuckCluster{})), Attempt{Written: []string{"k"}}))
		require.NoError(t, ctx.Err())
	})
}

func TestCallersWithAKeyInCommonShareOneQueue(t *testing.T) {
	qs := Of(NewOwner(stuckCluster{}))
	first := qs.join([]string{"account/1", "total"}, "total")
	require.Same(t, first, qs.join([]string{"account/2", "total"}, "account/2"))
	require.NotSame(t, first, qs.join([]string{"account/1"}, "account/1"))
	require.Same(t, first, qs.join([]string{"account/1", "total"}, "account/1"), "the longer queue wins")
}

// freeCluster grants every turn at once.
type freeCluster struct{ stuckCluster }

func (freeCluster) QueryStale(context.Context, *command.Query, protocol.Staleness) (command.Result, error) {
	return command.Result{Body: command.Encode(&command.TurnPlace{})}, nil
}

func TestACallerThatGivesWayInItsTurnStaysAheadOfItsOwnNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		qs, hot := Of(NewOwner(freeCluster{})), Attempt{Key: "hot", Written: []string{"hot"}}
		var first, second Caller
		require.Equal(t, Local, first.Wait(t.Context(), qs, hot))
		partial := first.queue.claim.ID
		served := make(chan Grant, 1)
		go func() { served <- second.Wait(t.Context(), qs, hot) }()
		synctest.Wait()

		require.Equal(t, Local, first.Wait(t.Context(), qs, Attempt{Key: "other", Written: []string{"hot", "other"}}))
		require.Empty(t, served)
		require.NotEqual(t, partial, first.queue.claim.ID, "the wider claim must queue anew")
		first.Release([]command.Check{{Key: "hot"}, {Key: "other"}}, true)
		first.Done(true, 0)
		require.Equal(t, Local, <-served)
		second.Done(false, 0)
	})
}
