// Package slot lets a node's callers use a contended key one at a time.
//
// Callers are served in the order of their arrival for as long as they wait for their results. Under
// overload that order serves nobody, because each caller has used up its time when its turn comes. A
// slot then serves the newest caller first, by the rules of [flow.Gate].
package slot

import (
	"context"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/flow"
)

// overloadGap is the longest time between two abandoned uses that indicates overload. A single one
// is an ordinary disconnect, and does not change the order.
const overloadGap = time.Second

// Outcome says how a caller's use of the slot has ended.
type Outcome uint8

const (
	Completed Outcome = iota // the caller has seen the result
	Abandoned                // the caller left while its request was in flight
	Unused                   // the caller left without wasting any capacity
)

// Slot is a mutex whose waiters can give up.
type Slot struct {
	epoch time.Time

	mu        sync.Mutex
	gate      flow.Gate[waiter]
	held      bool
	since     time.Duration // when the holder arrived
	use       flow.Parcel   // of the holder
	abandoned time.Time     // when a use was last abandoned
}

type waiter struct {
	since   time.Duration
	granted chan struct{}
}

// New returns a free slot.
func New() *Slot { return &Slot{epoch: time.Now(), gate: flow.NewGate[waiter](0, 0)} }

// Acquire takes the slot, and reports whether it had to wait. ok is false if ctx ended while it waited.
func (s *Slot) Acquire(ctx context.Context) (waited, ok bool) {
	s.mu.Lock()
	now := time.Since(s.epoch)
	if !s.held {
		s.grant(now, now)
		s.mu.Unlock()
		return false, true
	}
	granted := make(chan struct{})
	w := s.gate.Push(waiter{now, granted}, flow.AnyOrder, now)
	s.mu.Unlock()

	select {
	case <-granted:
		return true, true
	case <-ctx.Done():
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-granted:
		s.release(Unused)
	default:
		s.gate.Remove(w)
	}
	return true, false
}

// Release passes the slot on. Any goroutine may call it, once for each successful Acquire.
func (s *Slot) Release(o Outcome) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.release(o)
}

// release needs s.mu.
func (s *Slot) release(o Outcome) {
	now := time.Since(s.epoch)
	if o == Abandoned {
		if time.Since(s.abandoned) <= overloadGap {
			s.gate.Abandon(s.since, now)
		}
		s.abandoned = time.Now()
	}
	if o == Unused {
		s.gate.Drop(s.use, now)
	} else {
		s.gate.Done(s.use, o == Completed, now)
	}
	s.held = false

	if w := s.gate.Next(now); w != nil {
		s.gate.Remove(w)
		s.grant(w.Call.since, now)
		close(w.Call.granted)
	}
}

// grant needs s.mu.
func (s *Slot) grant(since, now time.Duration) {
	s.held, s.since, s.use = true, since, s.gate.Send(1, now)
}
