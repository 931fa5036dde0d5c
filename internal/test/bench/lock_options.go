package main

import (
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus/lock"
)

// asyncLocker locks with lock.AsyncUnlock.
type asyncLocker struct{ *clatterClient }

func (c asyncLocker) lock(ctx context.Context, name string) (func(context.Context) error, error) {
	h, err := c.node.Mutex(name).Lock(ctx, lock.WithSession(c.session), lock.AsyncUnlock())
	return h.Unlock, err
}

// retainedLock measures a retake on one follower, and what the retention costs the other.
func retainedLock(ctx context.Context, b *bench) error {
	c, err := b.openClatter(ctx)
	if err != nil {
		return err
	}

	here, there, retain := c.nodes[1].Mutex("m"), c.nodes[2].Mutex("m"), lock.Retain(time.Minute)
	retake := func(ctx context.Context, _, _ int) error {
		h, err := here.Lock(ctx, retain)
		if err != nil {
			return err
		}
		return h.Unlock(ctx)
	}
	l, err := b.closedLoop(ctx, 1, retake)
	if err != nil {
		return err
	}

	var retained, free []float64
	wait := func(took *[]float64) error {
		began := time.Now()
		h, err := there.Lock(ctx)
		if err != nil {
			return err
		}
		*took = append(*took, milliseconds(time.Since(began)))
		return h.Unlock(ctx)
	}

	for end := time.Now().Add(b.Settings.Time); len(free) == 0 || time.Now().Before(end); {
		// The first wait takes the retained lock away from the other node, so the second finds it free.
		if err := errors.Join(retake(ctx, 0, 0), wait(&retained), wait(&free)); err != nil {
			return err
		}
	}

	return errors.Join(
		b.report("lock and unlock", 1e9/l.rate, "ns", ""),
		b.report("another node's wait", median(retained), "ms", ""),
		b.report("its wait for a free lock", median(free), "ms", ""),
	)
}
