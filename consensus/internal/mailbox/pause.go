package mailbox

import (
	"context"
	"time"
)

// Sleep waits for d, or returns the error of ctx if that ends first.
func Sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-t.C:
		return nil
	}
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
