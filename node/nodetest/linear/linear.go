// Package linear checks that concurrent calls were linearizable: that each appears to have taken
// effect at one instant between its start and its end.
//
// Record the calls in a [History], from any number of goroutines, and then check it against a
// sequential [Model] of the object:
//
//	var h linear.History[int64, int64]
//	sum, err := h.Record("hits", 1, func() (int64, error) { return n.Counter("hits").Add(ctx, 1) })
//	...
//	err = h.Check(linear.Counter())
//
// It is for tests, and works inside and outside a synctest bubble. The search is done by
// github.com/anishathalye/porcupine. Its cost grows exponentially with the number of calls that
// overlap on one object, and a call that failed overlaps all later ones. Keep to about five
// callers and a few thousand calls for each object.
package linear

import (
	"errors"

	"github.com/clatter-go/clatter/internal/history"
)

// Errors of [History.Check].
var (
	// ErrNotLinearizable means that no order of the calls explains their results.
	ErrNotLinearizable = history.ErrNotLinearizable
	// ErrInconclusive means that the history shows nothing: no call succeeded, or the search gave up.
	ErrInconclusive = history.ErrInconclusive
)

// History records calls with inputs of type In and results of type Out. The zero value is empty.
// It is safe for concurrent use.
type History[In, Out any] struct{ log history.Log[In, Out] }

// Record runs call, records it as a call on the named object, and returns its results. Objects
// are independent and are checked separately.
//
// An error means that the outcome is unknown: the call may take effect at any later time, or
// never. Wrap an error in [NoEffect] if it is certain that nothing happened. An answer of the
// object itself, such as "not found", belongs in the result.
func (h *History[In, Out]) Record(object string, in In, call func() (Out, error)) (Out, error) {
	return h.log.Record(object, in, call, func(err error) bool { return !errors.As(err, new(noEffect)) })
}

type noEffect struct{ error }

func (e noEffect) Unwrap() error { return e.error }

// NoEffect marks err as the error of a call that changed nothing, such as a failed read.
// [History.Record] leaves such a call out, which makes the check stricter and faster. NoEffect
// returns nil for nil.
func NoEffect(err error) error {
	if err == nil {
		return nil
	}
	return noEffect{err}
}

// Model is the sequential behaviour of an object. Make one with [NewModel].
type Model[In, Out any] struct {
	check func(*history.Log[In, Out]) error
}

// NewModel returns the model of an object that starts in state initial. step applies a call to a
// state. It returns the next state, and whether the call could have returned *out. out is nil
// for a call whose outcome is unknown; step then returns the state after the call's effect.
//
// step must have no side effects. States are compared with ==, so encode a set or a list as a
// string.
func NewModel[State comparable, In, Out any](initial State, step func(s State, in In, out *Out) (next State, ok bool)) Model[In, Out] {
	if step == nil {
		return Model[In, Out]{}
	}
	return Model[In, Out]{func(l *history.Log[In, Out]) error { return history.Search(l, maxSteps, initial, step) }}
}

// maxSteps limits the search for each object to some seconds.
const maxSteps = 2_000_000

// Check returns nil if the history of every object is linearizable under m. Otherwise the error
// is [ErrNotLinearizable], with the calls that no order explains, or [ErrInconclusive].
func (h *History[In, Out]) Check(m Model[In, Out]) error {
	if m.check == nil {
		return errors.New("linear: the model has no step function: make it with NewModel")
	}
	return m.check(&h.log)
}
