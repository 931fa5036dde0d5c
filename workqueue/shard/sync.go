package shard

import (
	"context"
	"sync"
	"time"
)

// broadcast wakes all who wait for a change. Call next before looking at what may change.
type broadcast struct {
	mu sync.Mutex
	c  chan struct{}
}

func (b *broadcast) next() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.c == nil {
		b.c = make(chan struct{})
	}
	return b.c
}

func (b *broadcast) notify() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.c != nil {
		close(b.c)
		b.c = nil
	}
}

// window paces the calls of thousands of shards, since a session may have only 4,096 unacknowledged results.
type window chan struct{}

func newWindow() window { return make(window, 512) }

// enter waits for a place, unless ctx ends. The place is freed by leave or after a short time, because
// a call that waits in the queue of a lock must not hold up other shards.
func (w window) enter(ctx context.Context) (leave func()) {
	select {
	case w <- struct{}{}:
	case <-ctx.Done():
		return func() {}
	}
	timer := time.AfterFunc(250*time.Millisecond, func() { <-w })
	return func() {
		if timer.Stop() {
			<-w
		}
	}
}

// await reports whether c was ready before ctx ended.
func await[T any](ctx context.Context, c <-chan T) bool {
	select {
	case <-c:
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}
