package history

import (
	"cmp"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"reflect"
	"slices"

	"github.com/anishathalye/porcupine"
)

// Results of [Search].
var (
	ErrNotLinearizable = errors.New("not linearizable")
	ErrInconclusive    = errors.New("inconclusive history")
)

// Search returns an error unless each object, first in state first, has an order of its calls that explains all
// results. step says what a call makes of a state, and whether it can have given *got there. With got nil the
// outcome is not known, and it says what happens if the call happens. States are compared with ==.
//
// It gives up on an object after maxSteps calls of step, so it needs no clock and works inside a synctest bubble.
// A violation in one object is reported even if another is inconclusive. A history without results is inconclusive.
func Search[S comparable, C, R any](l *Log[C, R], maxSteps int, first S, step func(now S, call C, got *R) (next S, can bool)) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var gaveUp error
	anyResult := false
	for _, object := range slices.Sorted(maps.Keys(l.calls)) {
		calls := l.calls[object]
		anyResult = anyResult || slices.ContainsFunc(calls, func(r *record[C, R]) bool { return r.got != nil })
		if err := search(calls, first, step, maxSteps); err != nil {
			if err = fmt.Errorf("object %q: %w", object, err); errors.Is(err, ErrNotLinearizable) {
				return err
			}
			gaveUp = cmp.Or(gaveUp, err)
		}
	}
	if !anyResult {
		return fmt.Errorf("%w: no call succeeded", ErrInconclusive)
	}
	return gaveUp
}

// searchState is the model's state, and a byte for each call with an unknown outcome: 1 once the
// call has its place in the order.
type searchState[S comparable] struct {
	state  S
	placed string
}

// searchCall is a call as the search sees it.
type searchCall[C, R any] struct {
	*record[C, R]
	index int // in searchState.placed, if the outcome is unknown
	after int // the index of the previous such call with an equal input, or -1
}

// search checks the calls of one object, which are sorted by their start.
//
// Calls with equal inputs and unknown outcomes are interchangeable, so only the order in which
// they began is tried. That makes n+1 cases of 2^n.
func search[S comparable, C, R any](calls []*record[C, R], first S, step func(S, C, *R) (S, bool), maxSteps int) error {
	var ops []porcupine.Operation
	var unknown []*record[C, R]
	for _, r := range calls {
		c := searchCall[C, R]{record: r, index: len(unknown), after: -1}
		if r.got == nil {
			for i, earlier := range unknown {
				if reflect.DeepEqual(earlier.call, r.call) {
					c.after = i
				}
			}
			unknown = append(unknown, r)
		}
		ops = append(ops, porcupine.Operation{Input: c, Call: r.begin, Return: r.end})
	}

	seed, steps := maphash.MakeSeed(), 0
	result, info := porcupine.CheckOperationsVerbose(porcupine.Model{
		Init: func() any { return searchState[S]{first, string(make([]byte, len(unknown)))} },
		Hash: func(state any) uint64 { return maphash.Comparable(seed, state.(searchState[S])) },
		Step: func(state, call, _ any) (bool, any) {
			s, c := state.(searchState[S]), call.(searchCall[C, R])
			steps++
			// Refusing every step ends the search once the budget is spent.
			if steps > maxSteps || (c.after >= 0 && s.placed[c.after] == 0) {
				return false, state
			}

			next, ok := step(s.state, c.call, c.got)
			if ok {
				s.state = next
			}
			if c.got == nil {
				s.placed = s.placed[:c.index] + "\x01" + s.placed[c.index+1:]
			}
			// A call with an unknown outcome may have had no effect, so it fits anywhere.
			return ok || c.got == nil, s
		},
	}, ops, 0)

	switch {
	case result == porcupine.Ok:
		return nil
	case steps > maxSteps:
		return fmt.Errorf(
			"%w: the search gave up on %d calls, %d with an unknown outcome: use fewer callers or more objects",
			ErrInconclusive, len(calls), len(unknown))
	}
	return explain(calls, info)
}

// explain names the call at which the longest valid order ends, and lists the calls around it.
func explain[C, R any](calls []*record[C, R], info porcupine.LinearizationInfo) error {
	byEnd := slices.SortedStableFunc(slices.Values(calls), func(a, b *record[C, R]) int { return cmp.Compare(a.end, b.end) })
	stuck := 0 // in byEnd
	for _, partition := range info.PartialLinearizationsOperations() {
		for _, order := range partition {
			placed := map[*record[C, R]]bool{}
			for _, op := range order {
				placed[op.Input.(searchCall[C, R]).record] = true
			}
			stuck = max(stuck, slices.IndexFunc(byEnd, func(r *record[C, R]) bool { return !placed[r] }))
		}
	}
	const context = 10
	bad := byEnd[stuck]
	var near []*record[C, R]
	for i, r := range byEnd {
		if i >= stuck-context && r.begin <= bad.end {
			near = append(near, r)
		}
	}
	return fmt.Errorf(
		"%w: no order of the calls explains the one that began at %d; those around it, as start .. end, input and result:\n%s",
		ErrNotLinearizable, bad.begin, told(near))
}
