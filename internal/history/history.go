// Package history writes down what concurrent callers saw of an object and checks that
// some order of their calls, one after another, explains it all: that the object is
// linearizable. It is for tests alone.
//
//	var log history.Log[string, int64]
//	synctest.Test(t, func(t *testing.T) {
//		// on many goroutines, while nodes are cut off and crash:
//		log.Do("hits", "add", func() (int64, error) { return n.Counter("hits").Add(ctx, 1) })
//	})
//	require.NoError(t, history.Check(&log, int64(0), func(now int64, _ string, got *int64) (int64, bool) {
//		return now + 1, got == nil || *got == now+1
//	}))
//
// # How to see something
//
// The more calls overlap on one object, the less a check sees and the longer it takes: let
// two or three callers share an object, and go on to the next one after [MaxCalls]. See
// each check fail once, by a read from the past or a write that is lost.
package history

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/wait/faketime"
)

// Bounds of one object. Beyond them the search takes minutes, or gives up.
const (
	MaxCalls   = 200
	MaxUnknown = 30
)

// patience is far beyond what a history within the bounds takes, a few milliseconds.
const patience = 2 * time.Minute

// Log is the calls C to some objects and their results R. The zero value is ready. All
// its methods may be called from any goroutine.
type Log[C, R any] struct {
	mu    sync.Mutex // guards what follows
	now   int64      // counts begins and ends: finer than any clock, above all than a fake one
	calls map[string][]*record[C, R]
}

// record is one call. begin and end are on the clock of its Log.
type record[C, R any] struct {
	call       C
	got        *R // nil: not known
	begin, end int64
}

// never is the end of a call whose outcome is not known: it may happen at any later time.
const never = math.MaxInt64

// Do runs fn, which makes the call, and returns what fn returned. An error that Is
// [outcome.ErrUnknown] means that the call may still happen, at any time; any other
// means that nothing happened, and nothing is kept. What the object itself has answered,
// such as that a key does not exist, is a result: fn returns it as an R.
func (l *Log[C, R]) Do(object string, call C, fn func() (R, error)) (R, error) {
	return l.Record(object, call, fn, mayStillHappen)
}

func mayStillHappen(err error) bool { return errors.Is(err, outcome.ErrUnknown) }

// Record is like [Log.Do], but unknown decides which errors mean that the call may still happen.
func (l *Log[C, R]) Record(object string, call C, fn func() (R, error), unknown func(error) bool) (R, error) {
	r := &record[C, R]{call: call, end: never}
	l.mu.Lock()
	if l.calls == nil {
		l.calls = map[string][]*record[C, R]{}
	}
	l.now++
	r.begin = l.now
	// Before it is made: one that is still under way when all is checked may have happened.
	l.calls[object] = append(l.calls[object], r)
	l.mu.Unlock()

	got, err := fn()

	l.mu.Lock()
	defer l.mu.Unlock()
	l.now++
	switch {
	case err == nil:
		r.got, r.end = &got, l.now
	case !unknown(err):
		l.calls[object] = slices.DeleteFunc(l.calls[object], func(o *record[C, R]) bool { return o == r })
	}
	return got, err
}

// Check returns an error unless each object, first in state first, has an order of its calls
// that explains all results. step says what a call makes of a state, and whether it can
// have given *got there; with got nil the outcome is not known, and it says what happens if
// the call happens. States are compared with ==.
//
// It belongs outside of a synctest bubble, where no time passes while it works. A search that
// does not end is an error, as is a history without results.
func Check[S comparable, C, R any](l *Log[C, R], first S, step func(now S, call C, got *R) (next S, can bool)) error {
	if faketime.Active() {
		return errors.New("history: call Check after synctest.Test has returned: in a bubble it could not give up")
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.calls) == 0 {
		return errors.New("history: it is empty")
	}
	model := porcupine.Model{
		Init: func() any { return first },
		Step: func(state, call, got any) (bool, any) {
			next, can := step(state.(S), call.(C), got.(*R))
			// A call of which nobody knows may as well not have happened.
			if !can && got.(*R) == nil {
				return true, state
			}
			return can, next
		},
	}
	for _, object := range slices.Sorted(maps.Keys(l.calls)) {
		if err := check(l.calls[object], model); err != nil {
			return fmt.Errorf("history of %q: %w\n%s", object, err, told(l.calls[object]))
		}
	}
	return nil
}

// check refuses histories that would pass for the wrong reason, or never end. If no outcome is
// known every order explains them; and each unknown call may have happened at any later place or
// not at all, so that the search grows exponentially with their number.
func check[C, R any](calls []*record[C, R], model porcupine.Model) error {
	var ops []porcupine.Operation
	unknown := 0
	for _, r := range calls {
		ops = append(ops, porcupine.Operation{Input: r.call, Output: r.got, Call: r.begin, Return: r.end})
		if r.got == nil {
			unknown++
		}
	}
	switch {
	case unknown == len(ops):
		return errors.New("no call has a result: nothing is shown")
	case len(ops) > MaxCalls || unknown > MaxUnknown:
		return fmt.Errorf("%d calls, %d with an unknown outcome: at most %d and %d can be checked, use more objects", len(ops), unknown, MaxCalls, MaxUnknown)
	}
	switch porcupine.CheckOperationsTimeout(model, ops, patience) {
	case porcupine.Ok:
		return nil
	case porcupine.Illegal:
		return errors.New("no order of these calls explains what they returned")
	}
	return fmt.Errorf("no answer within %v: let fewer calls overlap", patience)
}

// told is a history for people, by the begin of the calls.
func told[C, R any](calls []*record[C, R]) string {
	slices.SortFunc(calls, func(a, b *record[C, R]) int { return cmp.Compare(a.begin, b.begin) })
	var text strings.Builder
	for _, r := range calls {
		if r.got == nil {
			fmt.Fprintf(&text, "%5d ..    ?  %+v: unknown\n", r.begin, r.call)
			continue
		}
		fmt.Fprintf(&text, "%5d .. %4d  %+v: %+v\n", r.begin, r.end, r.call, *r.got)
	}
	return text.String()
}
