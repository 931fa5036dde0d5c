package saga_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func TestARunThatWorkersKeepRefusingBecomesStuck(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inBubble(t, func(t *testing.T, n *node.Node) {
		ctx := t.Context()
		var sc script
		v1 := open(t, n, sc.steps("ab")...)
		_, err := saga.Open(n, "orders", saga.Config{StuckAfter: 3600}, sc.steps("xb")...)
		requireInvalid(t, err, "StuckAfter")
		v2, err := saga.Open(n, "orders", saga.Config{Lease: 3 * time.Second, StuckAfter: 2 * time.Minute}, sc.steps("xb")...)
		require.NoError(t, err)
		require.NoError(t, v1.Start(ctx, "forward", ""))
		require.NoError(t, v1.Start(ctx, "back", ""))
		require.NoError(t, v1.Abort(ctx, "back", ""))

		stop := handle(t, v2, 1)
		time.Sleep(5 * time.Second)
		stop()
		time.Sleep(3 * time.Minute) // an outage does not use up the limit
		stop = handle(t, v2, 1)
		time.Sleep(40 * time.Second)
		require.ErrorIs(t, v2.Redrive(ctx, "forward"), saga.ErrNotStuck)
		require.ErrorIs(t, v2.Redrive(ctx, "back"), saga.ErrNotStuck)

		for _, id := range []string{"forward", "back"} {
			run := wait(t, v2, id)
			require.Equal(t, saga.Stuck, run.Status)
			require.Contains(t, run.Err, `gave up after 2m0s of waiting for a worker that has step "a"`)
		}
		info, err := saga.Inspect(n).Saga(ctx, "orders")
		require.NoError(t, err)
		require.Equal(t, 2, info.Stuck)

		require.NoError(t, v2.Redrive(ctx, "forward"))
		require.NoError(t, v2.Redrive(ctx, "back"))
		time.Sleep(5 * time.Second) // the limit starts again
		stop()
		handle(t, v1, 1)
		require.Equal(t, saga.Done, wait(t, v1, "forward").Status)
		require.Equal(t, saga.Undone, wait(t, v1, "back").Status)
	})
}

func TestDiscardDeletesOnlyRunsThatCannotContinue(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		ctx, in := t.Context(), saga.Inspect(n)
		slow, entered, release := gate()
		sc := script{hooks: map[string]hook{"F": returns(errDown)}}
		s := open(t, n, sc.steps("aF")...)
		require.NoError(t, s.Start(ctx, "no worker", ""))
		require.NoError(t, in.Discard(ctx, "orders", "no worker"))
		sagas, _, err := in.Sagas(ctx, saga.Page{})
		require.NoError(t, err)
		require.Empty(t, sagas)
		if info, err := in.Saga(ctx, "orders"); err == nil {
			require.Zero(t, info.Active, "its task is gone")
		}

		handle(t, s, 1)
		require.Equal(t, saga.Stuck, execute(t, s, "o1", "").Status)
		_, err = n.KV(saga.Prefix).Put(ctx, "orders/open/damaged", []byte("not msgpack"))
		require.NoError(t, err)
		for _, id := range []string{"o1", "damaged"} {
			require.NoError(t, in.Discard(ctx, "orders", id))
			require.ErrorIs(t, in.Discard(ctx, "orders", id), saga.ErrNotFound)
		}
		for e, err := range n.KV(saga.Prefix).Scan(ctx, "") {
			require.NoError(t, err)
			require.Contains(t, e.Key, "/workers/", "a key of a run is left")
		}
		require.Equal(t, []string{"a", "F", "F"}, sc.calls())

		sc.on("F", slow)
		require.NoError(t, s.Start(ctx, "o1", "again "))
		<-entered
		require.ErrorIs(t, in.Discard(ctx, "orders", "o1"), saga.ErrNotStuck)
		close(release)
		require.Equal(t, "again aF", wait(t, s, "o1").State)
		require.ErrorIs(t, in.Discard(ctx, "orders", "o1"), saga.ErrNotStuck)
	})
}

func TestAnAbandonedDiscardRemovesTheTaskWithItsRunOrNeither(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Links(memnet.Rule{Delay: time.Millisecond}))
		n := c.Node((c.Index(c.WaitLeader(t.Context())) + 1) % 3)
		var sc script
		orders, in := open(t, n, sc.steps("a")...), saga.Inspect(n)

		kept := 0
		for patience := time.Millisecond / 2; patience < 25*time.Millisecond; patience += 2 * time.Millisecond {
			id := patience.String()
			require.NoError(t, orders.Start(t.Context(), id, ""))
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			_ = in.Discard(ctx, "orders", id)
			cancel()
			time.Sleep(time.Second)

			if _, err := orders.Get(t.Context(), id); !errors.Is(err, saga.ErrNotFound) {
				require.NoError(t, err)
				kept++
			}
			info, err := in.Saga(t.Context(), "orders")
			require.NoError(t, err)
			require.Equal(t, kept, info.Active, "after %v", patience)
		}
	})
}
