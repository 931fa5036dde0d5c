package service

import (
	"context"
	"fmt"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/membership"
)

// Validate returns what [Catalog.Register] would find wrong with its arguments on any node.
func Validate(in Instance, checks ...Check) error {
	_, _, err := validate("", membership.Member{Addr: "127.0.0.1:1"}, in, checks)
	return err
}

// Replace registers in and closes r, without a moment in which neither is listed. in must have the
// Name and Addr of r. After an error r may be closed, and Replace may be called again.
func (r *Registration) Replace(ctx context.Context, in Instance, checks ...Check) (*Registration, error) {
	next, err := r.catalog.register(ctx, in.clone(), checks, r)
	if err != nil {
		return nil, fmt.Errorf("replace service instance %s: %w", display.Quote(r.key), err)
	}
	r.checks.Wait()
	return next, nil
}

// takeOver closes old without deleting its key, if r replaces it. The registrar's mutex is held.
func (r *Registration) takeOver(old *Registration) {
	if old != nil && old == r.replaces && !old.closed {
		old.stop()
		old.closed = true
		r.drain, r.wanted, r.written = old.drain, old.wanted, old.written
	}
	r.replaces = nil
}
