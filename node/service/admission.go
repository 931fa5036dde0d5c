package service

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/consensus"
)

// sizeLifetime is how long a service's size is reused, so that a burst of registrations reads the
// service once.
const sizeLifetime = time.Second

// admission keeps each service within MaxInstances. The store cannot count in a transaction, so
// nodes that register within sizeLifetime of each other may together exceed the limit.
type admission struct {
	turn  chan struct{} // has capacity 1, and guards the rest
	sizes map[string]int
	since time.Time // when sizes was last emptied
}

// admit hands r to the registrar if its service has room.
func (c *Catalog) admit(ctx context.Context, r *Registration) error {
	a, name := &c.admission, r.record.Name
	select {
	case a.turn <- struct{}{}:
		defer func() { <-a.turn }()
	case <-ctx.Done():
		return fmt.Errorf("%w: the instances were not counted: %w", consensus.ErrNoQuorum, context.Cause(ctx))
	}
	if time.Since(a.since) > sizeLifetime {
		a.sizes, a.since = map[string]int{}, time.Now()
	}
	size, known := a.sizes[name]
	if !known || size >= MaxInstances { // only a fresh count refuses
		var err error
		if size, err = c.countOthers(ctx, r); err != nil {
			return err
		}
	}
	if size >= MaxInstances {
		return fmt.Errorf("%w: the service has %d instances, and the limit is %d: close some, or use several names",
			consensus.ErrOverloaded, size, MaxInstances)
	}
	if err := c.addExclusively(r); err != nil {
		return err
	}
	a.sizes[name] = size + 1
	return nil
}

// countOthers counts the instances of r's service, stored or about to be, that r would not replace.
func (c *Catalog) countOthers(ctx context.Context, r *Registration) (int, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(c.ctx, func() { cancel(context.Cause(c.ctx)) })()

	keys := map[string]bool{}
	c.registrar.mu.Lock()
	for key, own := range c.registrar.all {
		if own.record.Name == r.record.Name && !own.closed {
			keys[key] = true
		}
	}
	c.registrar.mu.Unlock()
	for e, err := range c.keys.Scan(ctx, r.record.Name+"/") {
		if c.ctx.Err() != nil {
			return 0, context.Cause(c.ctx)
		}
		if errors.Is(err, consensus.ErrDenied) { // a node that may only write counts its own
			break
		}
		if err != nil {
			return 0, fmt.Errorf("count its instances: %w", err)
		}
		keys[e.Key] = true
	}
	delete(keys, r.key)
	return len(keys), nil
}
