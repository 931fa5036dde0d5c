package service

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

const (
	firstBackoff = time.Second
	maxBackoff   = 30 * time.Second
)

var (
	// errNotUsed ends a call without a verdict on the instance.
	errNotUsed = context.Canceled
	// errTimedOut ends a call at its caller's deadline, which may have been too short.
	errTimedOut = errors.New("the caller's deadline has passed")
	// errStreamTimedOut is errTimedOut within a response body, which is also how a healthy stream ends.
	errStreamTimedOut = fmt.Errorf("%w within the response", errTimedOut)
)

// load is what this process knows of an instance from its own calls.
type load struct {
	inFlight atomic.Int64
	average  atomic.Int64            // of inFlight; see sample
	backoff  atomic.Pointer[backoff] // nil unless the last call failed
	done     func(error)             // finish, bound once so that Pick allocates nothing
}

type backoff struct {
	length time.Duration
	until  time.Time
	mild   bool // a first timeout, or those of streams: it moves calls only within their tier
}

func newLoad() *load {
	l := &load{}
	l.done = l.finish
	return l
}

// sample adds a value to the moving average of about 128, and returns that as a fixed-point number.
// Concurrent callers may lose a sample.
func (l *load) sample(inFlight int64) int64 {
	average := l.average.Load()
	average += (inFlight<<20 - average) >> 7
	l.average.Store(average)
	return average
}

// penalty returns the backoff that is in force, or nil.
func (l *load) penalty() *backoff {
	if b := l.backoff.Load(); b != nil && time.Until(b.until) > 0 {
		return b
	}
	return nil
}

func (l *load) finish(err error) {
	if l.inFlight.Add(-1) < 0 { // done was called twice
		l.inFlight.Add(1)
	}
	old, timedOut := l.backoff.Load(), errors.Is(err, errTimedOut)
	switch {
	case err == nil && old != nil:
		l.backoff.CompareAndSwap(old, nil)
	case err == nil || errors.Is(err, context.Canceled):
	case old == nil:
		l.backoff.CompareAndSwap(nil, &backoff{firstBackoff, time.Now().Add(firstBackoff), timedOut})
	case l.penalty() == nil || (old.mild && !timedOut): // calls that fail together count once
		length := min(2*old.length, maxBackoff)
		l.backoff.CompareAndSwap(old, &backoff{length, time.Now().Add(length), errors.Is(err, errStreamTimedOut)})
	}
}
