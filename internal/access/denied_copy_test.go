package access_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

// withdrawal is three voters and the node app, which may write until removed is set.
type withdrawal struct {
	*nodetest.Cluster
	leader  int
	removed atomic.Bool
	spared  atomic.Int64 // checks that still pass then
}

func withWithdrawal(t *testing.T, test func(*testing.T, *withdrawal)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := new(withdrawal)
		w.Cluster = nodetest.New(t, 4, nodetest.Configure(func(i int, c *node.Config) {
			if i == app {
				c.NonVoter, c.Expect = true, 0
				return
			}
			c.Expect = 3
			c.Authorize = node.AuthorizeFunc(func(a node.Access) error {
				if a.Node == "n3" && a.Action == node.ActionWrite && w.removed.Load() && w.spared.Add(-1) < 0 {
					return errors.New("removed")
				}
				return nil
			})
		}))
		must(w.Node(app).KV("").Put(t.Context(), "first", nil))
		w.leader = w.Index(w.WaitLeader(t.Context()))
		test(t, w)
	})
}

func (w *withdrawal) slowCommits() {
	for _, follower := range []int{(w.leader + 1) % 3, (w.leader + 2) % 3} {
		w.SetLink(w.leader, follower, memnet.Rule{Delay: 100 * time.Millisecond})
	}
}

func (w *withdrawal) abandonPut(t *testing.T) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	_, err := w.Node(app).KV("").Put(ctx, "k", nil)
	require.ErrorIs(t, err, consensus.ErrUnknown)
	return err
}

func TestADeniedCopyGetsTheResultOfAWriteThatIsStillInTheLog(t *testing.T) {
	withWithdrawal(t, func(t *testing.T, w *withdrawal) {
		w.slowCommits()
		unknown := w.abandonPut(t)
		w.removed.Store(true)

		rev, err := consensus.Retry[kv.Rev](t.Context(), unknown)
		require.NoError(t, err)
		require.Equal(t, rev, must(w.Node(0).KV("").Get(t.Context(), "k")).Rev)
	})
}

func TestADeniedCopyOfALostWriteStaysDenied(t *testing.T) {
	withWithdrawal(t, func(t *testing.T, w *withdrawal) {
		w.Isolate(w.leader)
		unknown := w.abandonPut(t)
		w.removed.Store(true)

		_, err := consensus.Retry[kv.Rev](t.Context(), unknown)
		require.ErrorIs(t, err, consensus.ErrDenied)
		require.NotErrorIs(t, err, consensus.ErrUnknown)

		w.removed.Store(false)
		w.Heal()
		time.Sleep(10 * time.Second)
		store := w.Node(app).KV("")
		require.ErrorIs(t, errOf(store.Get(t.Context(), "k")), kv.ErrNotFound)
		require.NoError(t, errOf(store.Put(t.Context(), "k", nil)))
	})
}

func TestAFirstSendingIsDeniedWithoutACommit(t *testing.T) {
	withWithdrawal(t, func(t *testing.T, w *withdrawal) {
		w.slowCommits()
		w.removed.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		require.ErrorIs(t, errOf(w.Node(app).KV("").Put(ctx, "k", nil)), consensus.ErrDenied)
	})
}

func TestDenialsAreTrueForManyCallersWhileThePolicyAndTheLeaderChange(t *testing.T) {
	withWithdrawal(t, func(t *testing.T, w *withdrawal) {
		w.slowCommits()
		var callers sync.WaitGroup
		outcomes := make([]error, 300)
		for i := range outcomes {
			callers.Go(func() {
				time.Sleep(time.Duration(i/2*5) * time.Millisecond)
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
				defer cancel()
				_, err := w.Node(app).Counter(fmt.Sprint(i)).Add(ctx, 1)
				for errors.Is(err, consensus.ErrUnknown) && !errors.Is(err, consensus.ErrOutcomeLost) {
					ctx, cancel := context.WithTimeout(t.Context(), time.Duration(30+i)*time.Millisecond)
					_, err = consensus.Retry[int64](ctx, err)
					cancel()
				}
				outcomes[i] = err
			})
		}
		for i := range 41 {
			time.Sleep(17 * time.Millisecond)
			w.removed.Store(i%2 == 0)
		}
		w.Crash(w.leader)
		callers.Wait()

		for i, err := range outcomes {
			count := must(w.Node(app).Counter(fmt.Sprint(i)).Get(t.Context()))
			if err == nil {
				assert.EqualValues(t, 1, count, i)
			} else {
				assert.True(t, errors.Is(err, consensus.ErrDenied) || errors.Is(err, consensus.ErrNoQuorum), err)
				assert.Zero(t, count, err)
			}
		}
	})
}

func TestOnceIsNotDeniedAfterItsFunctionHasRun(t *testing.T) {
	withWithdrawal(t, func(t *testing.T, w *withdrawal) {
		_, _, err := once.Do(t.Context(), w.Node(app), "k", func(context.Context, lock.Token) (bool, error) {
			w.removed.Store(true)
			return true, nil
		})
		require.ErrorContains(t, err, "removed")
		require.NotErrorIs(t, err, consensus.ErrDenied)
	})
}

func TestDeletePrefixIsNotDeniedAfterItsFirstKeys(t *testing.T) {
	withWithdrawal(t, func(t *testing.T, w *withdrawal) {
		store := w.Node(app).KV("")
		for i := range 2 * kv.MaxOps {
			must(store.Put(t.Context(), fmt.Sprint("k/", i), nil))
		}
		w.removed.Store(true)
		require.ErrorIs(t, errOf(store.DeletePrefix(t.Context(), "k/")), consensus.ErrDenied)

		w.spared.Store(kv.MaxOps + 1)
		deleted, err := store.DeletePrefix(t.Context(), "k/")
		require.Positive(t, deleted)
		require.ErrorContains(t, err, "removed")
		require.NotErrorIs(t, err, consensus.ErrDenied)
	})
}
