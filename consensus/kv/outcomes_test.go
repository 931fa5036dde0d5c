package kv_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/counter"
	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/numbertest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// retried is a call whose answer was lost, and what asking for its outcome gave.
func retried[T any](t *testing.T, c *nodetest.Cluster, call func(ctx context.Context, i int) error) (T, error) {
	err := unanswered(t, c, call)
	require.ErrorIs(t, err, consensus.ErrUnknown)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.NotErrorIs(t, err, consensus.ErrNoQuorum)
	require.NotErrorIs(t, err, consensus.ErrOutcomeLost)
	return consensus.Retry[T](t.Context(), err)
}

func TestRetryGivesWhatTheCallWouldHaveReturned(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 3)
		e, err := retried[kv.Entry](t, c, func(ctx context.Context, i int) error {
			_, err := c.Node(i).KV("q/").Append(ctx, "jobs/", []byte("a"))
			return err
		})
		require.NoError(t, err)
		require.Equal(t, fmt.Sprintf("jobs/%020d", numbertest.Base(t, c.Node(0))+1), e.Key)
		got, err := c.Node(0).KV("q/").Get(t.Context(), e.Key)
		require.NoError(t, err)
		require.Equal(t, got, e)

		old, err := retried[kv.Entry](t, c, func(ctx context.Context, i int) error {
			_, err := c.Node(i).KV("q/").Swap(ctx, e.Key, []byte("b"))
			return err
		})
		require.NoError(t, err)
		require.Equal(t, "a", string(old.Value), "which nothing else can tell any more (protocol 33)")

		rev, err := retried[kv.Rev](t, c, func(ctx context.Context, i int) error {
			_, err := c.Node(i).KV("q/").Txn(ctx, func(tx *kv.Tx) error { tx.Put("x", nil); return nil })
			return err
		})
		require.NoError(t, err)
		got, err = c.Node(0).KV("q/").Get(t.Context(), "x")
		require.NoError(t, err)
		require.Equal(t, got.Rev, rev)

		rev, err = retried[kv.Rev](t, c, func(ctx context.Context, i int) error {
			_, err := c.Node(i).KV("q/").Delete(ctx, "nothing")
			return err
		})
		require.NoError(t, err)
		require.Zero(t, rev)

		n, err := retried[int64](t, c, func(ctx context.Context, i int) error {
			_, err := c.Node(i).Counter("n").Add(ctx, 5)
			return err
		})
		require.NoError(t, err)
		require.EqualValues(t, 5, n)
		swapped, err := retried[bool](t, c, func(ctx context.Context, i int) error {
			_, err := c.Node(i).Counter("n").CompareAndSwap(ctx, 5, 6)
			return err
		})
		require.NoError(t, err)
		require.True(t, swapped, "the first time")

		_, err = retried[string](t, c, func(ctx context.Context, i int) error {
			_, err := c.Node(i).Counter("n").Add(ctx, 5)
			return err
		})
		require.ErrorContains(t, err, "its result is a int64, not a string")
	})
}

// What a lost call was undone for must not come back by its Retry.
func TestRetryOfALockOrASeatBringsNoHold(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 3)
		_, err := retried[any](t, c, func(ctx context.Context, i int) error {
			_, err := c.Node(i).Mutex("m").Lock(ctx)
			return err
		})
		require.ErrorIs(t, err, lock.ErrReleased)
		_, err = retried[any](t, c, func(ctx context.Context, i int) error {
			_, err := c.Node(i).Election("e").Campaign(ctx, nil)
			return err
		})
		require.ErrorIs(t, err, lock.ErrReleased)
		time.Sleep(5 * time.Second)
		h, err := c.Node(0).Mutex("m").TryLock(t.Context())
		require.NoError(t, err, "nothing holds it")
		require.NoError(t, h.Unlock(t.Context()))
		_, err = c.Node(0).Election("e").Leader(t.Context())
		require.ErrorIs(t, err, election.ErrNoLeader)
	})
}

func TestRetryOfWhatGivesBackEndsWithNil(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 3)
		var held *lock.Hold
		var seat *election.Leadership
		for name, give := range map[string]func(ctx context.Context) error{
			"unlock":                     func(ctx context.Context) error { return held.Unlock(ctx) },
			"unlock, session of its own": func(ctx context.Context) error { return held.Unlock(ctx) },
			"announce":                   func(ctx context.Context) error { return seat.Announce(ctx, []byte("v")) },
			"resign":                     func(ctx context.Context) error { return seat.Resign(ctx) },
		} {
			u := as(t, unansweredAfter(t, c, func(n *node.Node) {
				var err error
				var opts []lock.Option
				if name == "unlock, session of its own" {
					opts = append(opts, lock.WithTTL(30*time.Second))
				}
				held, err = n.Mutex("m").Lock(t.Context(), opts...)
				require.NoError(t, err)
				seat, err = n.Election("e").Campaign(t.Context(), nil)
				require.NoError(t, err)
			}, func(ctx context.Context, _ int) error { return give(ctx) }))
			require.NoError(t, u.Retry(t.Context()), name)
			require.NoError(t, held.Unlock(t.Context()), name)
			require.NoError(t, seat.Resign(t.Context()), name)
			h, err := c.Node(0).Mutex("m").TryLock(t.Context())
			require.NoError(t, err, name)
			require.NoError(t, h.Unlock(t.Context()))
		}
	})
}

func as(t *testing.T, err error) *consensus.UnknownError {
	u, ok := errors.AsType[*consensus.UnknownError](err)
	require.True(t, ok, "%v", err)
	return u
}

// A name makes one call of many, from whatever node: for the whole cluster, beyond
// sessions, restarts of the caller and changes of leader.
func TestACallWithAOnceKeyIsCarriedOutOnce(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 3)
		ctx := t.Context()
		err := unanswered(t, c, func(ctx context.Context, i int) error {
			_, err := c.Node(i).Counter("n").Add(ctx, 5, counter.OnceKey("order-1"))
			if err == nil {
				return nil
			}
			c.Isolate(i)
			time.Sleep(30 * time.Second) // and its session is gone
			return err
		})
		require.ErrorIs(t, err, consensus.ErrUnknown)
		u := as(t, err)
		err = u.Retry(ctx)
		require.ErrorIs(t, err, consensus.ErrOutcomeLost)
		require.ErrorIs(t, err, consensus.ErrSessionExpired)
		require.ErrorIs(t, err, consensus.ErrUnknown, "it may have happened")
		require.ErrorIs(t, as(t, err).Retry(ctx), consensus.ErrOutcomeLost, "for good")
		for i := range 3 {
			n, err := c.Node(i).Counter("n").Add(ctx, 5, counter.OnceKey("order-1"))
			require.NoError(t, err)
			require.EqualValues(t, 5, n, "whoever asks")
		}
		_, err = c.Node(0).Counter("n").Add(ctx, 6, counter.OnceKey("order-1"))
		require.ErrorIs(t, err, consensus.ErrKeyTaken)
		_, err = c.Node(0).KV("").Append(ctx, "d/", nil, kv.OnceKey("order-1"))
		require.ErrorIs(t, err, consensus.ErrKeyTaken)

		first, err := c.Node(0).KV("").Append(ctx, "d/", []byte("v"), kv.OnceKey("append"))
		require.NoError(t, err)
		again, err := c.Node(1).KV("").Append(ctx, "d/", []byte("v"), kv.OnceKey("append"))
		require.NoError(t, err)
		require.Equal(t, first, again)

		_, err = c.Node(0).KV("").Put(ctx, "k", []byte("old"), kv.IfAbsent(), kv.OnceKey("put"))
		require.NoError(t, err)
		old, err := c.Node(0).KV("").Swap(ctx, "k", []byte("new"), kv.OnceKey("swap"))
		require.NoError(t, err)
		_, err = c.Node(1).KV("").Put(ctx, "k", []byte("old"), kv.IfAbsent(), kv.OnceKey("put"))
		require.NoError(t, err, "it succeeded when it was made")
		same, err := c.Node(2).KV("").Swap(ctx, "k", []byte("new"), kv.OnceKey("swap"))
		require.NoError(t, err)
		require.Equal(t, old, same)
		require.Equal(t, "old", string(same.Value))

		move := func(i int) error {
			_, err := c.Node(i).KV("").Txn(ctx, func(tx *kv.Tx) error {
				e, err := tx.Get("k")
				if err != nil {
					return err
				}
				tx.Put("k", append(e.Value, '+'))
				return nil
			}, kv.OnceKey("txn"))
			return err
		}
		require.NoError(t, move(0))
		require.NoError(t, move(1))
		e, err := c.Node(2).KV("").Get(ctx, "k")
		require.NoError(t, err)
		require.Equal(t, "new+", string(e.Value))
		_, err = c.Node(0).KV("").Put(ctx, "k", nil, kv.OnceKey(""))
		require.ErrorIs(t, err, consensus.ErrInvalid)
		_, err = c.Node(0).KV("").Txn(ctx, func(tx *kv.Tx) error { tx.Put("k", nil, kv.OnceKey("one")); return nil })
		require.ErrorIs(t, err, consensus.ErrInvalid)
	})
}

// A call that stands behind a large one, on a connection that is stuck, has not left its
// node when its ctx ends. It must not leave it later, when the connection goes on.
func TestACallThatSaysNothingHappenedDoesNotHappenLater(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := withClient(t)
		k := c.Node(3).KV("")
		_, err := k.Put(t.Context(), "warm", nil)
		require.NoError(t, err)
		lead := c.Index(c.WaitLeader(t.Context()))
		c.OneWay(3, lead)
		done := make(chan error, 1)
		go func() {
			_, err := k.Put(t.Context(), "large", make([]byte, kv.MaxValue))
			done <- err
		}()
		time.Sleep(10 * time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		_, err = k.Put(ctx, "small", nil)
		require.ErrorIs(t, err, consensus.ErrNoQuorum)
		c.Heal()
		require.NoError(t, <-done)
		time.Sleep(time.Second)
		_, err = k.Get(t.Context(), "small")
		require.ErrorIs(t, err, kv.ErrNotFound)
	})
}
