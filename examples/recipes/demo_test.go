package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node/nodetest"
)

func Example() {
	if err := runDemos(context.Background(), os.Stdout); err != nil {
		fmt.Println(err)
	}
	// Output:
	// SET NX: a expires and b locks; a unlocks: the lock is not held with this value; c locks: the lock is held
	// Redlock: a holds servers 0, 1 and 2; b is refused: true
	// Redlock: server 2 restarts empty and b locks; a is valid: true, b is valid: true
	// Redlock: b writes, then a; the storage has the write of a
	// Mutex: b writes, then a; a is refused: true; the storage has the write of b
	// fixed window of 3 a minute: 3 of 5 calls pass at second 59
	// fixed window of 3 a minute: 3 of 5 calls pass at second 61
	// decide: 5 different proposals, 1 result
	// compare-and-swap: 20 concurrent increments make 20
	// broadcast: ada is invalidated; the cache has map[bob:guest]
}

func TestKeyRecipesHoldAcrossNodesAndALeaderCrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, c := t.Context(), nodetest.New(t, 4)
		leader := c.Index(c.WaitLeader(ctx))
		var keys []*kv.KV
		for i := range 4 {
			if i != leader {
				keys = append(keys, c.Node(i).KV(""))
			}
		}
		const callers = 12
		var locked, allowed atomic.Int32
		decided, sums := make([]string, callers), make([]int64, callers)
		now, done := time.Now(), make(chan error)
		go func() {
			done <- concurrently(callers, func(i int) error {
				k := keys[i%len(keys)]
				if _, err := (NXLock{k, "lock"}).TryLock(ctx, time.Hour); err == nil {
					locked.Add(1)
				} else if !errors.Is(err, ErrHeld) {
					return err
				}
				ok, limitErr := FixedWindow{k, 5, time.Hour}.Allow(ctx, "client", now)
				if ok {
					allowed.Add(1)
				}
				v, decideErr := Decide(ctx, k, "value", fmt.Append(nil, i))
				sum, err := Increment(ctx, k, "hits")
				decided[i], sums[i] = string(v), sum
				return errors.Join(limitErr, decideErr, err)
			})
		}()
		time.Sleep(time.Millisecond)
		c.Crash(leader)
		require.NoError(t, <-done)
		require.EqualValues(t, 1, locked.Load())
		require.EqualValues(t, 5, allowed.Load())
		for i := range callers {
			require.Equal(t, decided[0], decided[i])
			require.Contains(t, sums, int64(i+1))
		}
	})
}

func TestRedlockExcludesUntilItsHolderStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, r := t.Context(), Redlock{Name: "invoices"}
		for range 5 {
			r.Servers = append(r.Servers, nodetest.Single(t).KV(""))
		}
		r.Servers[3], r.Servers[4] = nil, nil
		a, err := r.TryLock(ctx, 10*time.Second)
		require.NoError(t, err)
		_, err = r.TryLock(ctx, 10*time.Second)
		require.ErrorIs(t, err, ErrHeld)

		require.True(t, a.Valid()) // a checks its lease, and stalls before its write
		time.Sleep(12 * time.Second)
		b, err := r.TryLock(ctx, 10*time.Second)
		require.NoError(t, err)
		require.ErrorIs(t, r.Unlock(ctx, a), ErrNotHeld)
		require.NoError(t, r.Unlock(ctx, b))

		r.Servers[2] = nil
		_, err = r.TryLock(ctx, 10*time.Second)
		require.ErrorContains(t, err, "2 of 5 servers")
		_, err = r.Servers[0].Get(ctx, "invoices")
		require.ErrorIs(t, err, kv.ErrNotFound, "a failed attempt leaves no key")
	})
}
