package flow

import (
	"cmp"
	"iter"
	"time"
)

const (
	// gateParcels always pass, so that one is uploaded while the other is replicated.
	gateParcels = 2
	// cutWindow is the smallest size of a shortened window. With MinWindow, those of a few nodes together
	// would exceed the target.
	cutWindow = 4 << 10
	// slowPathAfter is how long the windows of other senders may take to shrink and drain. Until then a
	// slow parcel has probably waited behind theirs.
	slowPathAfter = 3 * time.Second
)

// Gate is a [Window] with a queue of the calls that wait for it. Calls pass in the order of their
// arrival for as long as their callers wait for the answers.
//
// Under overload that order is the worst one: each call has used up its caller's time when it is sent,
// and all the capacity goes to answers that nobody wants. So when calls are abandoned in flight, the
// gate does two things:
//
//   - It skips the calls that are about to reach the age at which others were abandoned, unless it could
//     serve the whole queue in time. They stay in the queue, and go first once they are older than that,
//     so a patient caller does not starve.
//   - If most answers come too late, it shortens the window to a quarter of the usual such age.
//
// Times are readings of one monotonic clock. A Gate is not safe for concurrent use.
type Gate[T any] struct {
	target   time.Duration
	window   Window
	patience patience
	queue    queue[T]

	slowTook  time.Duration // the least time of the slow parcels since slowSince; 0 if the last one was not slow
	slowSince time.Duration
}

// NewGate returns a gate whose window has the given Target and Max. With a target of 0, it lets
// everything pass until answers become slow.
func NewGate[T any](target time.Duration, maxBytes int) Gate[T] {
	return Gate[T]{target: target, window: Window{Max: maxBytes}}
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
	p, oldest := &g.patience, g.queue.oldest
	if oldest == nil || oldest.order != AnyOrder || now-oldest.since >= p.limit(now) {
		return oldest
	}

	age := p.safeAge()
	if now-oldest.since < age || p.probeDue(now) || p.keepsUp(g.queue.length+g.window.Parcels()) {
		return oldest
	}
	return g.queue.firstAfter(now - age)
}

// Parcels returns the number of parcels in flight.
func (g *Gate[T]) Parcels() int { return g.window.Parcels() }

// Fits reports whether the window has room for so many bytes.
func (g *Gate[T]) Fits(bytes int, now time.Duration) bool {
	if !g.aim(now) || g.window.Parcels() < gateParcels || bytes <= g.window.Free(now) {
		return true
	}
	g.patience.fullAt = now
	return false
}

// aim sets the target of the window, and reports whether the window applies.
func (g *Gate[T]) aim(now time.Duration) bool {
	w := &g.window
	w.Target, w.Min = cmp.Or(g.target, time.Second), MinWindow

	// No cut goes below the time of an unhindered call, because it would only cost throughput.
	target, cut := g.patience.target(now)
	if target = max(target, w.fastest); cut && (g.target == 0 || target < g.target) {
		w.Target, w.Min = target, cutWindow
	}
	return g.target != 0 || cut || g.patience.took > w.allowed()/4
}

// Send counts a positive number of bytes as in flight, until Done, Cancel or Drop is called with the result.
func (g *Gate[T]) Send(bytes int, now time.Duration) Parcel {
	if g.patience.probeDue(now) {
		g.patience.probedAt = now
	}

	p := g.window.Send(bytes, now)
	p.smallest = g.window.Min == cutWindow && (p.flight <= cutWindow || g.window.Parcels() <= gateParcels)
	return p
}

// Abandon records that the caller of a call in flight has given up. since is when the call was made.
// Its parcel stays in flight, because the call still uses capacity.
func (g *Gate[T]) Abandon(since, now time.Duration) {
	// A caller who leaves within about the time of an unhindered call says nothing about the load.
	if age := now - since; age > g.unhindered() {
		g.patience.abandoned(age, now)
	}
}

// unhindered returns a generous time for a call that waits for no other.
func (g *Gate[T]) unhindered() time.Duration { return max(2*g.window.fastest, leastCut) }

// Done removes a parcel that was answered. wanted says that a caller was still waiting for it.
func (g *Gate[T]) Done(p Parcel, wanted bool, now time.Duration) {
	g.aim(now)
	took, allowed := now-p.sent, g.window.allowed()
	g.patience.answered(took, wanted, took > allowed/2, now)
	g.notePath(took, p.smallest && took > allowed*3/2, now)
	g.window.Done(p, now)
}

// notePath notices that the path itself has become slower, which no cut can remedy. slow says that even
// the smallest window has taken far too long.
func (g *Gate[T]) notePath(took time.Duration, slow bool, now time.Duration) {
	switch {
	case !slow:
		g.slowTook = 0
	case g.slowTook == 0:
		g.slowTook, g.slowSince = took, now
	case now-g.slowSince < slowPathAfter:
		g.slowTook = min(g.slowTook, took)
	default:
		g.window.fastest, g.slowTook = min(g.slowTook, took), 0
	}
}

// Cancel removes the parcel of an abandoned call whose answer will not be seen. That answer would have
// been wasted, and would have taken at least until now.
func (g *Gate[T]) Cancel(p Parcel, now time.Duration) {
	g.aim(now)
	took, allowed := now-p.sent, g.window.allowed()
	g.patience.answered(max(took, g.patience.took), false, took > g.unhindered(), now)

	if took > allowed {
		g.window.Done(p, now)
	} else {
		g.window.Drop(p, now)
	}
}

// Drop removes a parcel whose time says nothing about the throughput.
func (g *Gate[T]) Drop(p Parcel, now time.Duration) { g.window.Drop(p, now) }
