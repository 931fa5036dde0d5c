package durable

import (
	"context"
	"slices"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// submitOutside handles a submission that cannot enter the outbox at once, because it has a OnceKey or
// has to wait for earlier ones. The caller has counted it in d.outside and d.outsize.
func (d *Queue) submitOutside(ctx context.Context, s *submission, once command.OnceKey, earlier []*submission) ([]queuetype.TaskID, error) {
	for _, o := range earlier {
		select {
		case <-o.done:
		case <-ctx.Done():
		}
	}

	switch {
	case ctx.Err() != nil:
		s.err = d.engine.Ledger.Unserved(ctx)
	case once.Key != "":
		d.sendOnce(ctx, s, once)
	}

	d.mu.Lock()
	d.outside, d.outsize = d.outside-1, d.outsize-s.size
	if s.err == nil && once.Key == "" {
		return d.submitShared(ctx, s)
	}
	d.mu.Unlock()
	return s.outcome(context.Cause(ctx))
}

// sendOnce sends s from its caller's goroutine. A OnceKey names a whole command, so there is nothing to
// share, and the consensus client decides how many such commands are in flight.
func (d *Queue) sendOnce(ctx context.Context, s *submission, once command.OnceKey) {
	e, subs := d.engine, []*submission{s}
	if e.Ctx.Err() != nil {
		s.err = consensus.ErrClosed
		return
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := context.AfterFunc(e.Ctx, func() { cancel(consensus.ErrClosed) })
	defer stop()

	deliver(subs, e.submit(ctx, once, []*flight{{queue: d, subs: subs}}, s.size), 0)
}

// orphans holds the submissions that are still in flight although their callers have left, by order key.
// Such a caller may submit the next task of that key, which must not overtake the first. Concurrent calls
// have no order, so nothing else has to wait. Queue.mu guards it.
type orphans map[string][]*submission

func (o *orphans) add(s *submission) {
	for i := range s.tasks {
		key := s.tasks[i].OrderKey
		if key == "" || slices.Contains((*o)[key], s) {
			continue
		}
		if *o == nil {
			*o = orphans{}
		}
		(*o)[key] = append((*o)[key], s)
	}
}

func (o *orphans) remove(s *submission) {
	for i := range s.tasks {
		key := s.tasks[i].OrderKey
		if rest := slices.DeleteFunc((*o)[key], func(other *submission) bool { return other == s }); len(rest) > 0 {
			(*o)[key] = rest
		} else {
			delete(*o, key)
		}
	}
}

// before returns the submissions that must have ended before s is sent.
func (o *orphans) before(s *submission) (earlier []*submission) {
	if len(*o) == 0 {
		return nil
	}

	seen := map[string]bool{}
	for i := range s.tasks {
		if key := s.tasks[i].OrderKey; !seen[key] {
			seen[key] = true
			earlier = append(earlier, (*o)[key]...)
		}
	}
	return earlier
}
