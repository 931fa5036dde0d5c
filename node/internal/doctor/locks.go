package doctor

import (
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/inspect"
)

// readLocks reads the locks and semaphores that have waiters, if the report may not list them all.
func (d *Doctor) readLocks(ctx context.Context, e *examination) error {
	cut := func(x node.Excerpt[lock.Info]) bool {
		return len(x.First) < x.Used && !slices.ContainsFunc(x.First, func(l lock.Info) bool { return l.Waiting == 0 })
	}
	if !cut(e.State.Locks) && !cut(e.State.Semaphores) {
		return nil
	}
	var awaited []lock.Info
	for _, list := range []iter.Seq2[lock.Info, error]{d.node.Admin().Holds(ctx, ""), d.node.Admin().Semaphores(ctx, "")} {
		for l, err := range list {
			if err != nil {
				return err
			}
			if l.Waiting > 0 {
				awaited = append(awaited, l)
			}
		}
	}
	e.locks = awaited
	return nil
}

func (e *examination) checkLocks() {
	if e.locks == nil {
		e.locks = slices.Concat(e.State.Locks.First, e.State.Semaphores.First)
	}
	for _, l := range e.locks {
		if len(l.Holders) == 0 || len(l.Waiters) == 0 || inspect.HidesLock("", l.Name) {
			continue
		}
		held, waited := e.now.Sub(l.Holders[0].Since), e.now.Sub(l.Waiters[0].Since)
		if min(held, waited) <= longWait {
			continue
		}
		subject, kind, name, action := l.Name, "", any(display.Quote(l.Name)), "Check whether the holder is stuck."
		switch {
		case strings.HasPrefix(l.Name, once.Prefix): // the rest is an idempotency key
			subject, name = "", sensitive(display.Quote(l.Name))
		case l.Permits > 0: // a lock may have the same name
			kind = "semaphore"
			action += " If so, " + Command("locks revoke --semaphore", l.Name) + " takes the permits from all holders."
		default:
			action += " If so, " + Command("locks revoke", l.Name) + " takes the lock from it."
		}
		e.reportOn(subject, Warning, "lock_wait", action,
			"%s has held %s for %s, and has %s, the first for %s.",
			l.Holders[0].Node, name, display.Duration(held), display.Count(l.Waiting, "waiter"), display.Duration(waited))
		e.findings[len(e.findings)-1].Kind = kind
	}
}
