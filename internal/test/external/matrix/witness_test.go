package matrix

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
)

// A tally counts events by key.
type tally struct {
	mu     sync.Mutex
	counts map[string]int
}

// add counts one event and returns the new count.
func (t *tally) add(key string) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.counts == nil {
		t.counts = map[string]int{}
	}
	t.counts[key]++
	return t.counts[key]
}

func (t *tally) get(key string) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.counts[key]
}

// has returns a test for call.eventually that passes once key was counted.
func (t *tally) has(key string) func(context.Context, *node.Node) error {
	return func(context.Context, *node.Node) error { return want(t.get(key) > 0, "%s has not happened", key) }
}

// A resource is what a lock protects. It checks the promises "exclusive" and "tokens".
type resource struct {
	mu    sync.Mutex
	users map[int64]context.Context
	token lock.Token
}

// use occupies the resource for d, or until the context of the hold ends. Token 0 is not checked.
func (r *resource) use(held context.Context, p *process, token lock.Token, d time.Duration) error {
	id := p.stamp()
	r.mu.Lock()
	if held.Err() == nil {
		alone := true
		for _, other := range r.users {
			alone = alone && other.Err() != nil
		}
		p.check("exclusive", alone, "%s entered beside another holder", p.Name())
		if token != 0 {
			p.check("tokens", token > r.token, "token %d follows %d", token, r.token)
			r.token = token
		}
	}
	if r.users == nil {
		r.users = map[int64]context.Context{}
	}
	r.users[id] = held
	r.mu.Unlock()

	err := pause(held, d)
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.users, id)
	return err
}

// together calls f n times concurrently and joins the errors.
func together(n int, f func(i int) error) error {
	errs := make([]error, n)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { errs[i] = f(i) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// isPresent returns a test for call.eventually that passes if the key exists.
func isPresent(key string) func(context.Context, *node.Node) error {
	return func(ctx context.Context, n *node.Node) error { return errOf(n.KV("").Get(ctx, key)) }
}

// isAbsent is the opposite of isPresent.
func isAbsent(key string) func(context.Context, *node.Node) error {
	return func(ctx context.Context, n *node.Node) error {
		_, err := n.KV("").Get(ctx, key)
		if err == nil {
			return want(false, "%s still exists", key)
		}
		return want(errors.Is(err, kv.ErrNotFound), "read %s: error %v", key, err)
	}
}

// putPair writes one value to two keys in one transaction.
func putPair(ctx context.Context, store *kv.KV, key, value string) (kv.Rev, error) {
	return store.Txn(ctx, func(tx *kv.Tx) error {
		tx.Put(key+"/left", []byte(value))
		tx.Put(key+"/right", []byte(value))
		return nil
	})
}
