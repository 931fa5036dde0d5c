package twophase

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/display"
)

// Participant is a resource that can hold prepared branches. A prepared branch must survive a
// restart of the resource, and must stay able to commit until it is committed or rolled back.
//
// The methods are called concurrently, from any node, and repeatedly for one ID. They must return
// when ctx ends, or they may be abandoned. A participant should also be an [Identifier].
type Participant interface {
	// Commit commits a prepared branch durably. It returns nil for an unknown ID. If the branch is
	// listed again later, as from a restored volume, recovery may roll it back.
	Commit(ctx context.Context, id ID) error

	// Rollback rolls a prepared branch back. It returns nil for an unknown ID.
	Rollback(ctx context.Context, id ID) error

	// Prepared lists the prepared branches. It may include those of other coordinators.
	Prepared(ctx context.Context) ([]ID, error)
}

// finish commits a branch or rolls it back. If the participant ignores ctx, it is abandoned after until.
func (c *Coordinator) finish(ctx, until context.Context, part string, id ID, commit bool) error {
	verb, call := "roll back", c.parts[part].Rollback
	if commit {
		verb, call = "commit", c.parts[part].Commit
	}
	if err := c.call(until, part, func() error { return call(ctx, id) }); err != nil {
		return fmt.Errorf("%s in %s: %w", verb, display.Quote(part), err)
	}
	return nil
}

// listed is a prepared branch of this coordinator's name.
type listed struct {
	id ID
	fields
}

// list returns a participant's prepared branches, without those of other coordinators and those of
// this coordinator's other participants, which may share its database.
func (c *Coordinator) list(ctx context.Context, part string) ([]listed, error) {
	var ids []ID
	err := c.call(ctx, part, func() (err error) {
		ids, err = c.parts[part].Prepared(ctx)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list the branches of %s: %w", display.Quote(part), err)
	}
	var branches []listed
	for _, id := range ids {
		f, ok := id.parse()
		if owner, known := c.byTag[f.participant]; ok && f.coordinator == c.records.coordinator && (!known || owner == part) {
			branches = append(branches, listed{id, f})
		}
	}
	return branches, nil
}

const (
	overdue      = 500 * time.Millisecond // how long a call may outlast its context
	maxAbandoned = 1024                   // calls of one participant that have not returned since
)

var errAbandoned = fmt.Errorf("the call did not return when its context ended: %w", context.DeadlineExceeded)

// bounded is protect for a function that may ignore ctx. After errAbandoned, fn may still run.
func bounded(ctx context.Context, fn func() error) error {
	done := make(chan error, 1)
	go func() {
		err := errGoexit
		defer func() { done <- err }()
		err = protect(fn)
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-time.After(overdue):
		return errAbandoned
	}
}

// call makes a bounded call to a participant. A late commit or rollback is harmless, because the
// decision is final.
func (c *Coordinator) call(ctx context.Context, part string, fn func() error) error {
	abandoned := c.abandoned[part]
	if abandoned.Load() >= maxAbandoned {
		return fmt.Errorf("%d earlier calls have ignored their context and not returned", maxAbandoned)
	}
	return bounded(ctx, func() error {
		inTime := context.AfterFunc(ctx, func() { abandoned.Add(1) })
		defer func() {
			if !inTime() {
				abandoned.Add(-1)
			}
		}()
		return fn()
	})
}

// protect calls a user's function and returns its panic as an error.
func protect(fn func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %s\n%s", display.Text(fmt.Sprint(p)), debug.Stack())
		}
	}()
	return fn()
}

// inParallel calls fn for each index below n, so that one slow participant delays no other.
func inParallel(n int, fn func(i int) error) []error {
	errs := make([]error, n)
	var wg sync.WaitGroup
	for i := range n {
		errs[i] = errGoexit
		wg.Go(func() { errs[i] = fn(i) })
	}
	wg.Wait()
	return errs
}
