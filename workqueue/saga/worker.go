package saga

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/handling"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
)

const (
	maxBackoff   = time.Minute
	blockedPause = 2 * time.Second // until a run that this worker cannot take is offered again
	storePause   = time.Second     // until a failed read or write of a record is repeated
	commitGrace  = time.Second     // to commit a call that succeeded after its worker was told to stop
)

// Handle works on the saga's runs on this node, w.N at a time, as [workqueue.Queue.Handle] does on
// tasks. When ctx ends it finishes the calls in progress, within w.Drain, hands their runs to other
// nodes and returns nil. A leaving node does the same. Then, and after Close, the error Is [consensus.ErrClosed].
//
// Handle also finds runs whose task has died, because it lost three nodes in one call or was
// cancelled, and makes them [Stuck] within two minutes.
func (s *Saga[T]) Handle(ctx context.Context, w workqueue.Workers) error {
	sweeping, stop := context.WithCancel(ctx)
	var sweeper sync.WaitGroup
	defer sweeper.Wait()
	defer stop()
	sweeper.Go(func() { s.store.sweepLoop(sweeping, s.queue) })
	return s.queue.Handle(ctx, func(attempt context.Context, t *workqueue.Task[ticket]) error {
		return s.drive(attempt, ctx, t)
	}, w)
}

// drive advances a run until it ends, has to wait, or the worker stops. Its result is for the queue.
func (s *Saga[T]) drive(ctx, serving context.Context, t *workqueue.Task[ticket]) error {
	var r *record // nil: read it again
	for {
		if r == nil {
			var err error
			r, _, err = s.store.read(ctx, openDir, t.Payload.ID)
			switch {
			case errors.Is(err, ErrNotFound):
				return nil
			case errors.Is(err, ErrDamaged):
				return workqueue.Dead(runError("read", s.store.name, t.Payload.ID, err))
			case err != nil:
				return workqueue.Snooze(storePause)
			}
		}
		switch {
		case r.finished() || r.Ticket != t.Payload.Ticket:
			return nil
		case r.Stuck: // a dead task shows in the node's log and in the queue's metrics
			return workqueue.Dead(fmt.Errorf("run %s is stuck at step %s: %s", display.Quote(r.id), display.Quote(r.step()), display.Text(r.errText())))
		case ctx.Err() != nil || serving.Err() != nil || handling.Stopping(ctx):
			return workqueue.Snooze(0)
		}
		afterLoss := t.Attempt > max(r.TaskAttempt, 1)
		changed, wait := s.attempt(ctx, r)
		if changed {
			r.Task, r.TaskAttempt = t.ID, t.Attempt
			err := s.commit(ctx, r)
			if errors.Is(err, kv.ErrConflict) {
				r = nil
				continue
			} else if err != nil {
				return workqueue.Snooze(0)
			}
		}
		if wait != nil {
			return wait
		}
		// The queue gives up on a task that loses three nodes in a row. A snooze resets that count, so
		// that it applies to each call and not to a whole run.
		if afterLoss && !r.finished() && !r.Stuck {
			return workqueue.Snooze(0)
		}
	}
}

// attempt makes the run's next call and applies the result to r. If the run must wait before the
// next, wait is the result for the queue, which logs and counts a failure.
func (s *Saga[T]) attempt(ctx context.Context, r *record) (changed bool, wait error) {
	state, blocked := s.prepare(r)
	if blocked != "" {
		if changed = r.block(blocked, time.Now(), s.cfg.StuckAfter); r.Stuck {
			return true, nil
		}
		return changed, workqueue.Snooze(jitter(blockedPause))
	}
	r.Blocked = ""
	if s.skipNilUndos(r) { // only after Abort, which does not know the steps
		return true, nil
	}
	step := s.steps[r.Steps[r.At]]
	if step.Undo != nil {
		r.Undos |= 1 << r.At
	}
	c := Call{Key: callKey(s.store.name, r.id, step.Name), Undo: r.Undo, Attempt: r.Failures + 1}
	encoded, f := call(ctx, step, c, &state)
	switch {
	case f == nil:
		r.State = encoded
		r.advance()
	case ctx.Err() != nil: // the error may only describe the interruption
		return false, nil
	case f.kind == overloaded:
		return false, executor.AtLimit(f.of(r))
	case r.fail(f, step.Attempts):
		delay := jitter(min(time.Second<<min(r.Failures-1, 10), maxBackoff))
		return true, &executor.OutcomeError{End: executor.Snooze, Delay: delay, Err: f.of(r)}
	}
	s.skipNilUndos(r)
	return true, nil
}

// of describes the failure as one of r's current step.
func (f *failure) of(r *record) error {
	return fmt.Errorf("run %s, step %s: %s", display.Quote(r.id), display.Quote(r.step()), display.Text(f.text))
}

// prepare decodes the run's state, or says why this worker cannot take the run.
func (s *Saga[T]) prepare(r *record) (state T, blocked string) {
	for i, name := range r.Steps {
		step, known := s.steps[name]
		switch needed, undo := r.needs(i); {
		case needed && !known:
			return state, "waiting for a worker that has step " + display.Quote(name)
		case undo && step.Undo == nil:
			return state, "waiting for a worker that has the Undo of step " + display.Quote(name)
		}
	}
	state, err := decodeState[T](r.State)
	if err != nil {
		return state, clip("waiting for a worker that can "+err.Error(), maxText)
	}
	return state, ""
}

// skipNilUndos moves a run that is going back past the steps that have nothing to undo. prepare has
// made sure that this worker lacks no Undo that the run needs.
func (s *Saga[T]) skipNilUndos(r *record) (moved bool) {
	for r.Undo && r.At >= 0 && s.steps[r.Steps[r.At]].Undo == nil {
		r.advance()
		moved = true
	}
	return moved
}

// commit saves the result of a call. It keeps trying while the store is full or an outcome is
// unknown, because giving up would repeat the call. The revision makes every try safe, even one by a
// worker that has lost the run.
func (s *Saga[T]) commit(ctx context.Context, r *record) error {
	if ctx.Err() != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), commitGrace)
		defer cancel()
	}
	for {
		err := s.store.save(ctx, r, s.cfg.Retain)
		if err == nil || errors.Is(err, kv.ErrConflict) || errors.Is(err, consensus.ErrClosed) || errors.Is(err, consensus.ErrDenied) ||
			!sleep(ctx, storePause) {
			return err
		}
	}
}

// jitter returns a duration between d/2 and d.
func jitter(d time.Duration) time.Duration { return d - rand.N(d/2) }

// sleep reports whether d passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
