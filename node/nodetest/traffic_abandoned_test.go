package nodetest_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/transport/memnet"
)

var nearby = memnet.Rule{Delay: time.Millisecond}

// abandon ends a call after its command has left, and before the answer is back.
func abandon(t *testing.T, call webCall) error {
	t.Helper()
	err := disconnecting(nearby.Delay, call)(t.Context(), 0)
	require.ErrorIs(t, err, consensus.ErrUnknown)
	return err
}

func swapBytes(n *node.Node, size int) webCall {
	value := make([]byte, size)
	return func(ctx context.Context, _ int) error { return errorOf(n.KV("").Swap(ctx, "document", value)) }
}

func TestTheAnswersOfAbandonedCallsLeaveTheClusterAndStayForRetry(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newWebCluster(t, nearby)
		store := c.follower.KV("")
		require.NoError(t, errorOf(store.Put(t.Context(), "document", make([]byte, 2000))))

		unknown := make([]error, 300) // more than the cluster would keep
		for i := range unknown {
			unknown[i] = abandon(t, swapBytes(c.follower, 2001+i))
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(5 * time.Second)
		require.Less(t, limitUsage(t, c.follower, node.LimitSessionAnswerBytes).Used, int64(8<<10))

		for i, err := range unknown {
			old, err := consensus.Retry[kv.Entry](t.Context(), err)
			require.NoError(t, err)
			require.Len(t, old.Value, 2000+i)
		}
	})
}

func TestAnOutcomeThatWasLostWithTheLinkOutlastsHeavyTraffic(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newWebCluster(t, nearby)
		count := c.client.Counter("n")
		c.SetLink(c.leader, 3, memnet.Rule{Blocked: true})
		unknown := abandon(t, func(ctx context.Context, _ int) error { return errorOf(count.Add(ctx, 1)) })
		time.Sleep(10 * time.Millisecond)
		c.Crash(c.leader)

		for range 12 {
			allAtOnce(t, 500, func(ctx context.Context, _ int) error { return errorOf(count.Add(ctx, 1)) })
		}

		first, err := consensus.Retry[int64](t.Context(), unknown)
		require.NoError(t, err)
		require.EqualValues(t, 1, first)
		total, err := count.Add(t.Context(), 0)
		require.NoError(t, err)
		require.EqualValues(t, 1+12*500, total)
	})
}

func TestMoreCallsThanASessionHasRoomForWaitOutAStall(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newWebCluster(t, nearby)
		c.stall(3 * time.Second)
		allAtOnce(t, 10_000, inTurn(putBytes(c.follower, 100), lockOneOf(c.follower, 1<<30)))
	})
}

func TestCallsWaitForAWindowThatIsSmallerThanExpected(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newWebCluster(t, nearby)
		n := c.follower
		require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitSessionAnswers, 100))
		require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitSessionAnswerBytes, 1<<20))

		add := func(ctx context.Context, _ int) error { return errorOf(n.Counter("n").Add(ctx, 1)) }
		allAtOnce(t, 1000, inTurn(add, lockOneOf(n, 1<<30)))
		total, err := n.Counter("n").Add(t.Context(), 0)
		require.NoError(t, err)
		require.EqualValues(t, 500, total)

		const documents = 30
		for i := range documents {
			require.NoError(t, errorOf(n.KV("").Put(t.Context(), fmt.Sprint(i), make([]byte, 100<<10))))
		}
		allAtOnce(t, documents, func(ctx context.Context, i int) error { return errorOf(n.KV("").Swap(ctx, fmt.Sprint(i), nil)) })
	})
}

func TestCallsWhoseRefusalByTheWindowIsLostWithTheLeaderAreRepeated(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newWebCluster(t, nearby)
		count := c.client.Counter("n")
		require.NoError(t, errorOf(count.Add(t.Context(), 0)))
		require.NoError(t, c.client.Admin().SetLimit(t.Context(), node.LimitSessionAnswers, 100))

		c.SetLink(c.leader, 3, memnet.Rule{Blocked: true})
		crashed := make(chan struct{})
		go func() {
			defer close(crashed)
			time.Sleep(20 * time.Millisecond)
			c.Crash(c.leader)
		}()
		allAtOnce(t, 300, func(ctx context.Context, _ int) error { return errorOf(count.Add(ctx, 1)) })
		<-crashed

		total, err := count.Add(t.Context(), 0)
		require.NoError(t, err)
		require.EqualValues(t, 300, total)
	})
}

func TestAbandonedLocksAreWithdrawnAsFastAsTheyArrive(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newWebCluster(t, memnet.Rule{Delay: 40 * time.Millisecond})
		take := disconnecting(10*time.Millisecond, lockOneOf(c.follower, 1<<30))
		arrivals(t.Context(), 3000, 2000, func(ctx context.Context, i int) { assert.Error(t, take(ctx, i)) })

		time.Sleep(time.Second)
		require.Zero(t, limitUsage(t, c.follower, node.LimitHolds).Used)
	})
}

func TestASessionWhoseOpeningWasAbandonedIsClosed(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newWebCluster(t, nearby)
		before := limitUsage(t, c.follower, node.LimitSessions).Used
		open := disconnecting(nearby.Delay, func(ctx context.Context, _ int) error { return errorOf(c.follower.Session(ctx, time.Hour)) })
		require.ErrorIs(t, open(t.Context(), 0), consensus.ErrNoQuorum)

		time.Sleep(time.Second)
		require.Equal(t, before, limitUsage(t, c.follower, node.LimitSessions).Used)
	})
}
