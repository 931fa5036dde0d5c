package consensus

import (
	"context"
	"time"
)

// pause is a sleep that ends with ctx: Close waits for every goroutine, and
// none may sleep through it.
func pause(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-t.C:
		return nil
	}
}

const forever time.Duration = 0

// await returns at the first change, which closes its channel, after a time or at the end of
// ctx, and reports whether it was a change. other may be nil. The channels are taken before
// the state that they tell of is looked at: a change in between is not missed then.
func await(ctx context.Context, within time.Duration, one, other <-chan struct{}) (changed bool) {
	var late <-chan time.Time
	if within != forever {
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
