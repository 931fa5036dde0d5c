package service

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/display"
)

// Option narrows or widens a lookup.
type Option struct {
	tag                string
	unhealthy, nearest bool
}

// Tag selects the instances that have the tag. With several, an instance needs all of them. An
// empty tag selects every instance.
func Tag(tag string) Option { return Option{tag: normalTag(tag)} }

// Unhealthy makes Lookup and Watch list unhealthy instances too. Pick ignores it, and so does
// a lookup with [Nearest].
func Unhealthy() Option { return Option{unhealthy: true} }

// Nearest makes Lookup and Watch list only the first tier that has a healthy instance: this
// node's zone, this cluster, or a failover catalogue.
func Nearest() Option { return Option{nearest: true} }

func matches(in *candidate, opts []Option) bool {
	return !slices.ContainsFunc(opts, func(o Option) bool { return o.tag != "" && !slices.Contains(in.Tags, o.tag) })
}

// Lookup returns the healthy instances of a service, sorted by node and address. A service without
// any gives an empty list and no error.
//
// The first use of a name reads it from the cluster, or from any replica if there is no quorum
// within a second. Later calls answer from a local list that follows the cluster.
func (c *Catalog) Lookup(ctx context.Context, name string, opts ...Option) ([]Instance, error) {
	found, _, err := c.lookup(ctx, name, opts)
	if err != nil {
		return nil, fmt.Errorf("look up service %s: %w", display.Quote(name), err)
	}
	return found.instances(), nil
}

// selection is the result of a lookup. It shares its candidates with a snapshot.
type selection struct {
	candidates []*candidate
	remote     bool
}

// instances returns copies that the caller may change.
func (s selection) instances() []Instance {
	list := slices.Grow([]Instance(nil), len(s.candidates))
	for _, in := range s.candidates {
		list = append(list, in.as(s.remote).clone())
	}
	return list
}

func (s selection) equal(other selection) bool {
	return s.remote == other.remote && slices.EqualFunc(s.candidates, other.candidates, func(a, b *candidate) bool {
		return a.value == b.value && a.Reason == b.Reason && a.Site == b.Site
	})
}

func (c *Catalog) lookup(ctx context.Context, name string, opts []Option) (selection, *snapshot, error) {
	name, err := normalName(name)
	if err != nil {
		return selection{}, nil, err
	}
	s, err := c.snapshot(ctx, name)
	if err != nil {
		return selection{}, nil, err
	}
	if slices.Contains(opts, Nearest()) {
		var missed skipped
		for t, remote := range c.tiers(ctx, name, s, opts, &missed) {
			return selection{t.candidates, remote}, s, nil
		}
		c.logSkipped(ctx, name, missed)
		return selection{}, s, nil
	}
	if !slices.Contains(opts, Unhealthy()) {
		return selection{candidates: s.pool(opts, "").site.candidates}, s, nil
	}
	var found selection
	for _, in := range s.all {
		if matches(in, opts) {
			found.candidates = append(found.candidates, in)
		}
	}
	return found, s, nil
}

// Watch yields the result of [Catalog.Lookup], and again whenever it changes. A slow reader skips
// to the newest list. The last pair carries the cause of ctx, or consensus.ErrClosed.
func (c *Catalog) Watch(ctx context.Context, name string, opts ...Option) iter.Seq2[[]Instance, error] {
	return func(yield func([]Instance, error) bool) {
		interval := idleAfter / 2 // keeps the table in use
		if c.cfg.Failover != nil && slices.Contains(opts, Nearest()) {
			interval = time.Second // the failover catalogues may change
		}
		again := time.NewTicker(interval)
		defer again.Stop()
		var last selection
		for first := true; ; first = false {
			found, s, err := c.lookup(ctx, name, opts)
			if err == nil {
				err = context.Cause(ctx)
			}
			if err != nil {
				yield(nil, fmt.Errorf("watch service %s: %w", display.Quote(name), err))
				return
			}
			if (first || !found.equal(last)) && !yield(found.instances(), nil) {
				return
			}
			last = found
			select {
			case <-s.replaced:
			case <-again.C:
			case <-ctx.Done():
			case <-c.ctx.Done():
			}
		}
	}
}

// Names returns the sorted names of this cluster's services, healthy or not.
func (c *Catalog) Names(ctx context.Context) ([]string, error) {
	s, err := c.snapshot(ctx, allServices)
	if err != nil {
		return nil, fmt.Errorf("list services: %w", err)
	}
	return slices.Clone(s.names), nil
}

// Exists reports whether a service has any instance here or in a failover catalogue. All names
// share one watch, so call it before Lookup for names that come from outside.
func (c *Catalog) Exists(ctx context.Context, name string) (bool, error) {
	s, err := c.snapshot(ctx, allServices)
	if err != nil {
		return false, fmt.Errorf("list services: %w", err)
	}
	name = normalTag(name)
	if _, found := slices.BinarySearch(s.names, name); found {
		return true, nil
	}
	var missed skipped
	for s := range c.failover(ctx, allServices, &missed) {
		if _, found := slices.BinarySearch(s.names, name); found {
			return true, nil
		}
	}
	c.logSkipped(ctx, allServices, missed.refusals()) // an unknown name is otherwise no sign of a fault
	return false, nil
}
