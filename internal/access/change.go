package access

import (
	"context"
	"sync"

	"github.com/clatter-go/clatter/consensus"
)

func (c *checker) Changed() <-chan struct{} { return *c.changed.Load() }

func (c *checker) Notify() { close(*c.changed.Swap(new(make(chan struct{})))) }

// Changed returns [Checker.Changed], or nil for a nil c.
func Changed(c Checker) <-chan struct{} {
	if c == nil {
		return nil
	}
	return c.Changed()
}

// OnChange calls f after each change of the policy, until stop is called. stop waits for f. A nil c
// never changes.
func OnChange(c Checker, f func()) (stop func()) {
	if c == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	changed := c.Changed()
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			select {
			case <-changed:
				changed = c.Changed()
				f()
			case <-ctx.Done():
				return
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// While returns a context that ends when check refuses, with the refusal as its cause. It calls check
// before it returns and after each change of the policy, possibly at the same time. A nil c allows
// everything.
func While(ctx context.Context, c Checker, check func() *consensus.DeniedError) (_ context.Context, stop func()) {
	if c == nil {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	verify := func() {
		if denied := check(); denied != nil {
			cancel(denied)
		}
	}
	stopChecking := OnChange(c, verify)
	verify()
	return ctx, func() {
		stopChecking()
		cancel(nil)
	}
}
