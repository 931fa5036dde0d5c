// Package history writes down what concurrent callers saw of an object and checks that
// some order of their calls, one after another, explains it all: that the object is
// linearizable. It is for tests alone.
//
//	var log history.Log[string, int64]
//	synctest.Test(t, func(t *testing.T) {
//		// on many goroutines, while nodes are cut off and crash:
//		log.Do("hits", "add", func() (int64, error) { return n.Counter("hits").Add(ctx, 1) })
//	})
//	require.NoError(t, history.Search(&log, history.MaxSteps, int64(0), func(now int64, _ string, got *int64) (int64, bool) {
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
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/clatter-go/clatter/consensus"
)

// Sizes up to which the history of one object is searched in milliseconds.
const (
	MaxCalls   = 200
	MaxUnknown = 30
)

// MaxSteps is a budget for [Search] far beyond what a history of those sizes takes.
const MaxSteps = 100_000_000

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
// [consensus.ErrUnknown] means that the call may still happen, at any time; any other
// means that nothing happened, and nothing is kept. What the object itself has answered,
// such as that a key does not exist, is a result: fn returns it as an R.
func (l *Log[C, R]) Do(object string, call C, fn func() (R, error)) (R, error) {
	return l.Record(object, call, fn, mayStillHappen)
}

func mayStillHappen(err error) bool { return errors.Is(err, consensus.ErrUnknown) }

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
