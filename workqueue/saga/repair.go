package saga

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/seam/callctx"
	"github.com/clatter-go/clatter/internal/telemetry/audit"
)

// redriveBatch is how many runs RedriveAll redrives at a time, so that they share commits.
const redriveBatch = 64

// RedriveAll redrives each [Stuck] run of a saga once, and returns how many. After an error, call it
// again for the rest. It passes over damaged records.
func (in *Inspector) RedriveAll(ctx context.Context, saga string) (n int, err error) {
	s, err := newStore(in.host, saga)
	if err == nil {
		err = in.checkKnown(ctx, saga)
	}
	if err == nil {
		n, err = s.redriveAll(callctx.WithWorkHeadroom(ctx))
	}
	if n > 0 {
		s.hooks().Audit(ctx, audit.RedriveSaga, saga+"/*")
	}
	if err != nil {
		err = fmt.Errorf("redrive the stuck runs of saga %s (%d redriven): %w", display.Quote(saga), n, err)
	}
	return n, err
}

func (s *store) redriveAll(ctx context.Context) (n int, err error) {
	for after := ""; ; {
		entries, more, err := s.page(ctx, stuckDir, after, redriveBatch)
		results := make([]error, len(entries))
		var batch sync.WaitGroup
		for i, e := range entries {
			batch.Go(func() { results[i] = s.redrive(ctx, e.Key) })
			after = e.Key
		}
		batch.Wait()
		for _, result := range results {
			if result == nil {
				n++
			} else if !errors.Is(result, ErrNotStuck) && !errors.Is(result, ErrNotFound) && !errors.Is(result, ErrDamaged) {
				err = cmp.Or(err, result)
			}
		}
		if err != nil || !more {
			return n, err
		}
	}
}

// Skip counts the Do of a step as having succeeded, without changing the state. Use it after doing that
// work by hand: a run that turns back later still calls the step's Undo.
//
// That call must be due, so a repeat never skips another one. The run must also be stuck, in a wait,
// or being retried, and no deadline or missing signal may be about to turn it back. Otherwise the error
// is [ErrNotWaiting]. A retry that is in progress continues, and its state is kept if it succeeds, unless
// the skip has finished the run.
func (in *Inspector) Skip(ctx context.Context, saga, id, step string) error {
	return in.skip(ctx, saga, id, step, false)
}

// SkipUndo is [Inspector.Skip] for the Undo of a step.
func (in *Inspector) SkipUndo(ctx context.Context, saga, id, step string) error {
	return in.skip(ctx, saga, id, step, true)
}

func (in *Inspector) skip(ctx context.Context, saga, id, step string, undo bool) error {
	return in.onRun(ctx, "skip a step of", saga, id, func(s *store) error {
		return s.audited(ctx, audit.SkipSagaStep, id, s.skip(callctx.WithOperatorHeadroom(ctx), id, step, undo))
	})
}

func (s *store) skip(ctx context.Context, id, step string, undo bool) error {
	return runError("skip a step of", s.name, id, s.update(ctx, id, func(r *record) error {
		overdue := r.overdue(time.Now())
		switch i, err := r.indexOf(step); {
		case err != nil:
			return err
		case i != r.At:
			return fmt.Errorf("%w at step %s: it is %s", ErrNotWaiting, display.Quote(step), r.position())
		case r.Undo && !undo:
			return fmt.Errorf("%w for the Do of step %s: it has turned back", ErrNotWaiting, display.Quote(step))
		case undo && !r.Undo:
			return fmt.Errorf("%w for the Undo of step %s: it is going forward", ErrNotWaiting, display.Quote(step))
		case overdue != "":
			return turningBack(overdue)
		case !r.canSkip():
			return fmt.Errorf("%w: it is %s, and is not stuck, in a wait or failing", ErrNotWaiting, r.position())
		}
		parked := r.parked()
		if !slices.Contains(r.Skipped, step) {
			r.Skipped = append(r.Skipped, step)
		}
		r.advance()
		return s.resume(ctx, r, parked)
	}))
}

// ForceUndo is [Inspector.Abort] for any unfinished run, even one that has reached its Final step. The
// effects of steps without an Undo remain. For a run that is done, the error is [ErrTooLate].
func (in *Inspector) ForceUndo(ctx context.Context, saga, id, reason string) error {
	return in.onRun(ctx, "abort", saga, id, func(s *store) error {
		return s.audited(ctx, audit.ForceSagaUndo, id, s.abort(callctx.WithOperatorHeadroom(ctx), id, reason, true))
	})
}
