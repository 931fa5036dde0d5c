package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
)

// demoRedlock gives Redlock two holders, on five clusters of one node each:
//
//  1. a reaches servers 0, 1 and 2, and locks them.
//  2. Server 2 restarts and forgets its keys, as Redis does with writes that it has not synced.
//  3. b reaches servers 2, 3 and 4, and locks them.
//
// A clock that jumps on server 2 has the same effect. So has a pause of a that outlasts the
// lease. In each case the storage cannot tell which holder is the stale one.
func demoRedlock(ctx context.Context, storage *node.Node) (lines []string, err error) {
	var servers [5]*node.Node
	defer func() {
		for _, s := range servers {
			if s != nil {
				err = errors.Join(err, s.Close())
			}
		}
	}()
	for i := range servers {
		if servers[i], err = node.Start(ctx, node.Config{}); err != nil {
			return nil, err
		}
	}
	reaching := func(which ...int) Redlock {
		r := Redlock{Servers: make([]*kv.KV, len(servers)), Name: "invoices"}
		for _, i := range which {
			r.Servers[i] = servers[i].KV("recipes/redlock/")
		}
		return r
	}

	a, err := reaching(0, 1, 2).TryLock(ctx, time.Hour)
	if err != nil {
		return nil, err
	}
	_, refused := reaching(2, 3, 4).TryLock(ctx, time.Hour)
	lines = append(lines, fmt.Sprintf("Redlock: a holds servers 0, 1 and 2; b is refused: %t", errors.Is(refused, ErrHeld)))

	if err := servers[2].Close(); err != nil {
		return nil, err
	}
	if servers[2], err = node.Start(ctx, node.Config{}); err != nil {
		return nil, err
	}
	b, err := reaching(2, 3, 4).TryLock(ctx, time.Hour)
	if err != nil {
		return nil, err
	}
	lines = append(lines, fmt.Sprintf("Redlock: server 2 restarts empty and b locks; a is valid: %t, b is valid: %t", a.Valid(), b.Valid()))

	file := storage.KV("recipes/storage/")
	for _, writer := range []string{"b", "a"} {
		if _, err := file.Put(ctx, "redlock", []byte(writer)); err != nil {
			return nil, err
		}
	}
	e, err := file.Get(ctx, "redlock")
	return append(lines, fmt.Sprintf("Redlock: b writes, then a; the storage has the write of %s", e.Value)), err
}

// demoFence has the same late write under a Mutex. The storage checks each writer's fencing
// token in the same step as the write, and refuses the stale holder.
func demoFence(ctx context.Context, n *node.Node) ([]string, error) {
	m := n.Mutex("invoices")
	a, err := m.Lock(ctx)
	if err != nil {
		return nil, err
	}
	// This is what a pause beyond the lease does to a, without the wait.
	if err := m.RevokeUnsafe(ctx, "a has stalled"); err != nil {
		return nil, err
	}
	b, err := m.Lock(ctx)
	if err != nil {
		return nil, err
	}

	fence, content := lock.NewMemoryFence(), ""
	write := func(writer string, token lock.Token) error {
		err := fence.Admit(ctx, "invoices", token)
		if err == nil {
			content = writer
		}
		return err
	}
	if err := write("b", b.Token()); err != nil {
		return nil, err
	}
	stale := errors.Is(write("a", a.Token()), lock.ErrStaleToken)
	return []string{fmt.Sprintf("Mutex: b writes, then a; a is refused: %t; the storage has the write of %s", stale, content)}, b.Unlock(ctx)
}
