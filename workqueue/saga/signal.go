package saga

import (
	"context"
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/internal/audit"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/headroom"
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
// step. Each step takes one signal, and repeating it with the same value does nothing.
//
// Errors: consensus.ErrKeyTaken if the step has a signal with another value; [ErrNotWaiting] if the
// wait is over or the run has turned back; [*InvalidError] if the step takes no signal; [ErrNotFound];
// and those of a transaction.
func (s *Saga[T]) Signal(ctx context.Context, id, step, value string) error {
	return s.store.signal(headroom.ForWork(ctx), id, step, value, s.steps[step].Signal)
}

// Signal is [Saga.Signal] for the saga of that name.
func (in *Inspector) Signal(ctx context.Context, saga, id, step, value string) error {
	return in.onRun(ctx, "signal", saga, id, func(s *store) error {
		return s.audited(ctx, audit.SignalSaga, id, s.signal(headroom.ForOperator(ctx), id, step, value, NoSignal))
	})
}

// signal stores a signal. mode is the step's as far as the caller knows: the run may have been
// started before the step took signals.
func (s *store) signal(ctx context.Context, id, step, value string, mode SignalMode) error {
	if len(value) > MaxSignal {
		return runError("signal", s.name, id, invalid("the signal's value", "has %d bytes, at most %d are allowed", len(value), MaxSignal))
	}
	return runError("signal", s.name, id, s.update(ctx, id, func(r *record) error {
		i, err := r.indexOf(step)
		if err != nil {
			return err
		}
		if mode != NoSignal {
			r.plan.expectWait(i, mode)
		}
		switch earlier, sent := r.plan.Signals[step]; {
		case sent && earlier == value:
			return nil
		case sent:
			return takenError("step " + display.Quote(step) + " has a signal with another value")
		case r.plan.Takes&(1<<i) == 0 && !r.Undo:
			return invalid("step "+display.Quote(step), "takes no signal")
		case !r.takesSignal(i):
			return fmt.Errorf("%w for a signal to step %s: it is %s", ErrNotWaiting, display.Quote(step), r.position())
		case r.plan.Signals == nil:
			r.plan.Signals = map[string]string{}
		}
		r.plan.Signals[step] = value
		if i != r.At || r.Stuck {
			return s.save(ctx, r)
		}
		return s.resume(ctx, r, r.parked())
	}))
}

func (r *record) indexOf(step string) (int, error) {
	i := slices.Index(r.Steps, step)
	if i < 0 {
		return 0, invalid("step "+display.Quote(step), "is none of the run's steps %q", r.Steps)
	}
	return i, nil
}
