package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/node"
)

// demo runs one recipe and returns what it observed, a line for each step.
type demo func(ctx context.Context, n *node.Node) ([]string, error)

// runDemos runs the recipes that are not ZooKeeper's, on a cluster of one node.
func runDemos(ctx context.Context, out io.Writer) (err error) {
	n, err := node.Start(ctx, node.Config{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.Close()) }()
	for _, d := range []demo{demoSetNX, demoRedlock, demoFence, demoWindow, demoDecide, demoIncrement, demoBroadcast} {
		lines, err := d(ctx, n)
		if err != nil {
			return err
		}
		for _, line := range lines {
			if _, err := fmt.Fprintln(out, line); err != nil {
				return err
			}
		}
	}
	return nil
}

// untilFree calls try until the lock is no longer held.
func untilFree[T any](ctx context.Context, try func() (T, error)) (T, error) {
	for {
		v, err := try()
		if !errors.Is(err, ErrHeld) {
			return v, err
		}
		select {
		case <-ctx.Done():
			return v, ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func demoSetNX(ctx context.Context, n *node.Node) ([]string, error) {
	l := NXLock{n.KV("recipes/nx/"), "report"}
	a, err := l.TryLock(ctx, 200*time.Millisecond)
	if err != nil {
		return nil, err
	}
	b, err := untilFree(ctx, func() (string, error) { return l.TryLock(ctx, time.Hour) })
	if err != nil {
		return nil, err
	}
	late := l.Unlock(ctx, a)
	_, third := l.TryLock(ctx, time.Hour)
	return []string{fmt.Sprintf("SET NX: a expires and b locks; a unlocks: %v; c locks: %v", late, third)}, l.Unlock(ctx, b)
}

func demoWindow(ctx context.Context, n *node.Node) ([]string, error) {
	f := FixedWindow{Keys: n.KV("recipes/window/"), Limit: 3, Period: time.Minute}
	minute := time.Now().Truncate(time.Minute)
	var lines []string
	for _, second := range []int{59, 61} {
		allowed := 0
		for range 5 {
			ok, err := f.Allow(ctx, "alice", minute.Add(time.Duration(second)*time.Second))
			if err != nil {
				return nil, err
			}
			if ok {
				allowed++
			}
		}
		lines = append(lines, fmt.Sprintf("fixed window of 3 a minute: %d of 5 calls pass at second %d", allowed, second))
	}
	return lines, nil
}

// concurrently runs f in n goroutines.
func concurrently(n int, f func(i int) error) error {
	errs := make([]error, n)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { errs[i] = f(i) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

func demoDecide(ctx context.Context, n *node.Node) ([]string, error) {
	got := make([]string, 5)
	err := concurrently(len(got), func(i int) error {
		v, err := Decide(ctx, n.KV("recipes/decide/"), "shards", fmt.Append(nil, 8<<i))
		got[i] = string(v)
		return err
	})
	slices.Sort(got)
	return []string{fmt.Sprintf("decide: %d different proposals, %d result", len(got), len(slices.Compact(got)))}, err
}

func demoIncrement(ctx context.Context, n *node.Node) ([]string, error) {
	keys := n.KV("recipes/cas/")
	err := concurrently(20, func(int) error {
		_, err := Increment(ctx, keys, "hits")
		return err
	})
	if err != nil {
		return nil, err
	}
	e, err := keys.Get(ctx, "hits")
	return []string{fmt.Sprintf("compare-and-swap: 20 concurrent increments make %s", e.Value)}, err
}

func demoBroadcast(ctx context.Context, n *node.Node) ([]string, error) {
	stale := Broadcast{n.KV("recipes/topics/"), "stale"}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	cache := map[string]string{}
	var sent error
	err := stale.Listen(ctx, func() {
		cache = map[string]string{"ada": "admin", "bob": "guest"} // anything cached before may be stale
		if sent = stale.Send(ctx, []byte("ada")); sent != nil {
			stop()
		}
	}, func(user []byte) {
		delete(cache, string(user))
		stop()
	})
	if errors.Is(err, context.Canceled) {
		err = sent
	}
	return []string{fmt.Sprintf("broadcast: ada is invalidated; the cache has %v", cache)}, err
}
