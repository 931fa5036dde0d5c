package flow

import (
	"iter"
	"time"
)

// gateParcels always pass, so that one is uploaded while the other is replicated.
const gateParcels = 2

// Gate is a [Window] with a queue of the calls that wait for it. Calls pass in the order of their
// arrival for as long as their callers wait for the answers.
//
// Under overload that order is the worst one: each call has used up its caller's time when it is sent,
// and all the capacity goes to answers that nobody wants. So when calls are abandoned in flight, the
// gate does two things:
//
//   - It skips the calls that are about to reach the age at which others were abandoned. They stay in
//     the queue, and go first once they are older than that, so a patient caller does not starve.
//   - If most calls in flight are abandoned, it shortens the window to a quarter of that age.
//
// Times are readings of one monotonic clock. A Gate is not safe for concurrent use.
type Gate[T any] struct {
	target   time.Duration
	window   Window
	patience patience
	queue    queue[T]
}

// NewGate returns a gate whose window has the given Target and Max. With a target of 0, it lets
// everything pass unless most calls in flight have recently been abandoned.
func NewGate[T any](target time.Duration, maxBytes int) Gate[T] {
	return Gate[T]{target: target, window: Window{Target: max(target, time.Second), Max: maxBytes}}
}

// Waiting returns the number of calls in the queue.
func (g *Gate[T]) Waiting() int { return g.queue.length }

// LongestWait returns the age of the oldest call in the queue, or 0.
func (g *Gate[T]) LongestWait(now time.Duration) time.Duration {
	if g.queue.oldest == nil {
		return 0
	}
	return now - g.queue.oldest.since
}

// All yields the waiting calls, oldest first.
func (g *Gate[T]) All() iter.Seq[T] {
	return func(yield func(T) bool) {
		for w := g.queue.oldest; w != nil; w = w.next {
			if !yield(w.Call) {
				return
			}
		}
	}
}

// Push adds a call that was made at the given time to the end of the queue.
func (g *Gate[T]) Push(call T, order Order, since time.Duration) *Waiter[T] {
	w := &Waiter[T]{Call: call, since: since, order: order}
	g.queue.push(w)
	return w
}

// Remove takes a waiter out of the queue. It must be called only once for each.
func (g *Gate[T]) Remove(w *Waiter[T]) { g.queue.remove(w) }

// Next returns the waiter whose turn it is without removing it, or nil if the queue is empty.
func (g *Gate[T]) Next(now time.Duration) *Waiter[T] {
	oldest, limit := g.queue.oldest, g.patience.limit(now)
	if oldest == nil || oldest.order != AnyOrder || now-oldest.since >= limit {
		return oldest
	}

	arrival := now - g.patience.safeAge()
	if oldest.since > arrival {
		return oldest
	}
	return g.queue.firstAfter(arrival)
}

// Parcels returns the number of parcels in flight.
func (g *Gate[T]) Parcels() int { return g.window.Parcels() }

// Fits reports whether the window has room for so many bytes.
func (g *Gate[T]) Fits(bytes int, now time.Duration) bool {
	return !g.aim(now) || g.window.Parcels() < gateParcels || bytes <= g.window.Free(now)
}

// aim sets the target of the window, and reports whether there is one.
func (g *Gate[T]) aim(now time.Duration) bool {
	target, cut := g.patience.target(now)
	if !cut || (g.target != 0 && target > g.target) {
		target = g.target
	}
	if target == 0 {
		return false
	}

	// The smallest window shrinks too, or those of many nodes together would exceed the target.
	g.window.Target = target
	g.window.Min = int(MinWindow * min(target.Seconds(), 1))
	return true
}

// Send counts a positive number of bytes as in flight, until Done or Drop is called with the result.
func (g *Gate[T]) Send(bytes int, now time.Duration) Parcel { return g.window.Send(bytes, now) }

// Abandon records that the caller of a call in flight has given up. since is when the call was made.
// The parcel stays in flight, because the call still uses capacity.
func (g *Gate[T]) Abandon(p Parcel, since, now time.Duration) {
	// A caller who leaves within about the time of an unhindered call says nothing about the load.
	prompt := max(2*g.window.fastest, leastCut)
	if now-since > prompt {
		g.patience.abandoned(now-since, now-p.sent > prompt, now)
	}
}

// Done removes a parcel that was answered. wanted says that a caller was still waiting for it.
func (g *Gate[T]) Done(p Parcel, wanted bool, now time.Duration) {
	g.patience.answered(now-p.sent, wanted)
	g.aim(now)
	g.window.Done(p, now)
}

// Drop removes a parcel whose time says nothing about the throughput.
func (g *Gate[T]) Drop(p Parcel, now time.Duration) { g.window.Drop(p, now) }
