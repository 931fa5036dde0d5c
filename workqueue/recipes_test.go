package workqueue_test

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestTheRecipeForDeadTasksGoesOnIfItsCursorIsRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitKeys, 1))
		for i := 0; ; i++ {
			if _, err := n.KV("").Put(t.Context(), strconv.Itoa(i), nil); err != nil {
				break
			}
		}

		q, err := workqueue.Open[string](n, "emails", workqueue.Config{})
		require.NoError(t, err)
		var dead, reactions []workqueue.TaskID
		for range 2 {
			id, err := q.Submit(t.Context(), "", workqueue.ExpireAfter(time.Second)) // there is no worker
			require.NoError(t, err)
			dead = append(dead, id)
		}

		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		require.NoError(t, reactToDead(ctx, n, q, "follower", func(_ context.Context, task workqueue.TaskInfo) error {
			reactions = append(reactions, task.ID)
			return nil
		}))
		require.Equal(t, dead, reactions)
	})
}

func TestTheRecipeForDeadTasksRepeatsAFailedReactionAndContinuesAfterAGap(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		q, err := workqueue.Open[string](n, "emails", workqueue.Config{})
		require.NoError(t, err)
		die := func() workqueue.TaskID {
			id, err := q.Submit(t.Context(), "", workqueue.ExpireAfter(time.Second)) // there is no worker
			require.NoError(t, err)
			time.Sleep(2 * time.Second)
			return id
		}

		var reactions []workqueue.TaskID
		follow := func() {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			require.NoError(t, reactToDead(ctx, n, q, "follower", func(_ context.Context, task workqueue.TaskInfo) error {
				reactions = append(reactions, task.ID)
				if len(reactions) == 2 {
					return errors.New("the mail server is down")
				}
				return nil
			}))
		}

		first, second := die(), die()
		follow()
		require.Equal(t, []workqueue.TaskID{first, second, second}, reactions)

		_, err = q.Purge(t.Context(), workqueue.Filter{IDs: []workqueue.TaskID{die()}})
		require.NoError(t, err)
		last := die()
		follow()
		require.Equal(t, []workqueue.TaskID{first, second, second, last}, reactions)
	})
}
