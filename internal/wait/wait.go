// Package wait has the pauses that end with a context, the backoff between retries, and the signal
// that wakes a goroutine.
package wait

import (
	"context"
	"time"
)

// Sleep waits for d or until ctx ends, and reports whether ctx is still live.
func Sleep(ctx context.Context, d time.Duration) bool { return SleepOr(ctx, d, nil) }

// SleepOr is Sleep that also ends when wake is ready. wake may be nil.
func SleepOr(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-t.C:
	case <-wake:
	}
	return ctx.Err() == nil
}

// Forever makes Await wait without a time limit.
const Forever time.Duration = 0

// Await waits until one of two channels is ready, the time is over or ctx ends, and reports whether
// it was a channel. Either channel may be nil. Take the channels before reading the state that they
// describe, so that no change is missed.
func Await(ctx context.Context, within time.Duration, one, other <-chan struct{}) (changed bool) {
	var late <-chan time.Time
	if within != Forever {
		t := time.NewTimer(within)
		defer t.Stop()
		late = t.C
	}
	select {
	case <-ctx.Done():
	case <-late:
	case <-one:
		return true
	case <-other:
		return true
	}
	return false
}

// Signal wakes one goroutine. Notifications that arrive before it receives count as one.
type Signal chan struct{}

// NewSignal returns a Signal that has not been notified.
func NewSignal() Signal { return make(Signal, 1) }

// Notify wakes the receiver. It never blocks.
func (s Signal) Notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}
