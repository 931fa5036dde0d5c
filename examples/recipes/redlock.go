package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
)

// Redlock is an [NXLock] on a majority of independent servers. It is here to show how it fails:
// see demo_redlock.go.
type Redlock struct {
	Servers []*kv.KV // nil stands for a server that this client cannot reach
	Name    string
}

// Lease is a Redlock as its holder sees it.
type Lease struct {
	value string
	until time.Time
}

// Valid reports whether the holder may consider the lock its own.
func (l Lease) Valid() bool { return time.Now().Before(l.until) }

// TryLock takes the lock on a majority of the servers for ttl, or on none.
func (r Redlock) TryLock(ctx context.Context, ttl time.Duration) (Lease, error) {
	// The lease counts from before the first request, less 1 % for clock drift.
	lease := Lease{value: rand.Text(), until: time.Now().Add(ttl - ttl/100)}
	attempt, cancel := context.WithDeadline(ctx, lease.until.Add(-ttl/2)) // a dead server must not use up the lease
	defer cancel()
	granted, err := r.each(func(l NXLock) error { return l.set(attempt, lease.value, ttl) })
	if granted > len(r.Servers)/2 && lease.Valid() {
		return lease, nil
	}
	cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), ttl/2)
	defer cancel()
	_ = r.Unlock(cleanup, lease) // keys that cannot be deleted expire
	return Lease{}, errors.Join(fmt.Errorf("%d of %d servers granted %q in time", granted, len(r.Servers), r.Name), err)
}

// Unlock releases the lease on every server. It fails unless a majority still had it.
func (r Redlock) Unlock(ctx context.Context, lease Lease) error {
	if released, err := r.each(func(l NXLock) error { return l.Unlock(ctx, lease.value) }); released <= len(r.Servers)/2 {
		return err
	}
	return nil
}

var errUnreachable = errors.New("server unreachable")

// each calls f for all servers at once and counts the successes.
func (r Redlock) each(f func(NXLock) error) (succeeded int, err error) {
	errs := make([]error, len(r.Servers))
	var wg sync.WaitGroup
	for i, keys := range r.Servers {
		errs[i] = errUnreachable
		if keys != nil {
			wg.Go(func() { errs[i] = f(NXLock{keys, r.Name}) })
		}
	}
	wg.Wait()
	for _, err := range errs {
		if err == nil {
			succeeded++
		}
	}
	return succeeded, errors.Join(errs...)
}
