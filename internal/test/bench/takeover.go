package main

import (
	"context"
	"errors"
	"time"
)

// takeover kills a follower's process just after it has taken a lock in a new session, so that almost
// the whole TTL is left. The time runs until a caller that waits at the leader has the lock.
func takeover(ttl time.Duration) measurement {
	return func(ctx context.Context, b *bench) error {
		d, err := b.open(ctx, layout{})
		if err != nil {
			return err
		}
		waiter, holder := d.apps[0], d.apps[1]
		if _, err := ask[time.Time](ctx, holder, "Acquire", ttl, 0); err != nil {
			return err
		}
		killed := time.Now()
		holder.kill()
		acquired, err := ask[time.Time](ctx, waiter, "Acquire", ttl, ttl)
		if err != nil {
			return err
		}
		return b.report("", acquired.Sub(killed).Seconds(), "s", "")
	}
}

// Acquire takes a lock in a new session with the given TTL, keeps it, and returns when it got it.
func (a *app) Acquire(ttl time.Duration, acquired *time.Time) error {
	h, ok := a.clients[0].(holder)
	if !ok {
		return errors.New("the system has no sessions with a TTL")
	}
	err := h.hold(a.ctx, "held", ttl)
	*acquired = time.Now()
	return err
}
