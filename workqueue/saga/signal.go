package saga

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/seam/callctx"
	"github.com/clatter-go/clatter/internal/telemetry/audit"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
)

// SignalMode says whether a [Step] waits for a signal, and what happens if its Delay or Until ends first.
type SignalMode uint8

// The modes of [Step].Signal.
const (
	NoSignal       SignalMode = iota
	SignalRequired            // without a signal in time, the step fails as with Fail
	SignalOptional            // without a signal in time, Do is called all the same
)

// Signal ends the wait of a step, and returns when that is durable. The step's Do gets value, of up
// to [MaxSignal] bytes, in [Call].Signal. A signal that arrives early is kept until the run reaches the
// step, and is dropped then if it arrived after the step's Until. Each step takes one signal, and
// repeating it with the same value does nothing.
//
// Errors: consensus.ErrKeyTaken if the step has a signal with another value; [ErrNotWaiting] if the
// run has turned back, or by this node's clock the wait is over or the run's deadline has passed;
// [*InvalidError] if the step takes no signal; [ErrNotFound]; and those of a transaction.
func (s *Saga[T]) Signal(ctx context.Context, id, step, value string) error {
	known := s.steps[step]
	return s.store.signal(callctx.WithWorkHeadroom(ctx), id, step, value, knownWait{known.Signal, known.until})
}

// until returns the result of Until for an encoded state, or the zero time. A worker reports the failures.
func (step Step[T]) until(encoded []byte) (due time.Time) {
	if step.Until != nil {
		_ = executor.Isolate(func() {
			if state, err := decodeState[T](encoded); err == nil {
				due = step.Until(state)
			}
		})
	}
	return due
}

// Signal is [Saga.Signal] for the saga of that name.
func (in *Inspector) Signal(ctx context.Context, saga, id, step, value string) error {
	return in.onRun(ctx, "signal", saga, id, func(s *store) error {
		return s.audited(ctx, audit.SignalSaga, id, s.signal(callctx.WithOperatorHeadroom(ctx), id, step, value, knownWait{}))
	})
}

// knownWait is what the sender of a signal knows of the step. The run may have been started before the
// step took signals, and has no time for a wait that no worker has begun.
type knownWait struct {
	mode  SignalMode
	until func(state []byte) time.Time // may be nil
}

// ended reports whether the time for a signal to the run's current step is over.
func (w knownWait) ended(r *record, now time.Time) bool {
	return r.plan.waitEnded(now) || (r.plan.Stage == beforeWait && !r.Stuck && w.until != nil && reached(w.until(r.State), now))
}

func (s *store) signal(ctx context.Context, id, step, value string, wait knownWait) error {
	if len(value) > MaxSignal {
		return runError("signal", s.name, id, invalid("the signal's value", "has %d bytes, at most %d are allowed", len(value), MaxSignal))
	}

	return runError("signal", s.name, id, s.update(ctx, id, func(r *record) error {
		i, err := r.indexOf(step)
		if err != nil {
			return err
		}
		if wait.mode != NoSignal {
			r.plan.expectWait(i, wait.mode)
		}

		now := time.Now()
		switch earlier, sent := r.plan.Signals[step]; {
		// This comes first, so that a sender's retry succeeds even after the run has moved on.
		case sent && earlier == value:
			return nil
		case sent:
			return takenError("step " + display.Quote(step) + " has a signal with another value")
		case r.plan.Takes&(1<<i) == 0 && !r.Undo:
			return invalid("step "+display.Quote(step), "takes no signal")
		case !r.takesSignal(i):
			return fmt.Errorf("%w for a signal to step %s: it is %s", ErrNotWaiting, display.Quote(step), r.position())
		case i == r.At && wait.ended(r, now):
			return fmt.Errorf("%w for a signal to step %s: its time is over", ErrNotWaiting, display.Quote(step))
		case r.overdue(now) != "":
			return turningBack(r.overdue(now))
		}

		r.addSignal(i, value, now)
		// The signal of a later step is read when the run gets there, so no worker has to be woken.
		if i != r.At || r.Stuck {
			return s.save(ctx, r)
		}
		return s.resume(ctx, r, r.parked())
	}))
}

// addSignal stores the signal of step i, with its time if the wait has not begun. A run that is stuck at
// the step takes it at any time, because that is how an operator continues it.
func (r *record) addSignal(i int, value string, now time.Time) {
	p := &r.plan
	if p.Signals == nil {
		p.Signals = map[string]string{}
	}
	p.Signals[r.Steps[i]] = value
	if i == r.At && (r.Stuck || p.Stage == inWait) {
		return
	}
	if p.Arrived == nil {
		p.Arrived = map[string]int64{}
	}
	p.Arrived[r.Steps[i]] = now.UnixNano()
}

func turningBack(why string) error {
	return fmt.Errorf("%w: it turns back as soon as a worker takes it: %s", ErrNotWaiting, why)
}

func (r *record) indexOf(step string) (int, error) {
	i := slices.Index(r.Steps, step)
	if i < 0 {
		return 0, invalid("step "+display.Quote(step), "is none of the run's steps %q", r.Steps)
	}
	return i, nil
}
