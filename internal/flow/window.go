package flow

import (
	"cmp"
	"time"
)

const (
	// MinWindow is the default of Window.Min.
	MinWindow = 128 << 10
	// idleReset is how long a window may be empty before its size counts as outdated.
	idleReset = time.Second
)

// Window limits the bytes in flight to about what arrives within Target. It learns the throughput
// from the time that each parcel takes, so the link, the disks and the processors all count.
//
// Times are readings of one monotonic clock.
type Window struct {
	// Target is the time that a full window may take. Twice the time of the fastest parcel is
	// added, up to 2 × Target, because a smaller window does not shorten a round trip or a sync.
	Target time.Duration
	// Max is the largest size, which limits the backlog if the throughput suddenly falls.
	Max int
	// Min is the smallest size, and the size at the start. 0 stands for MinWindow.
	Min int

	size    int // counts only above Min
	bytes   int // in flight
	parcels int // in flight
	fastest time.Duration
	last    time.Duration // when a parcel last left the window
}

// Parcel is data in flight. The zero Parcel is none.
type Parcel struct {
	bytes  int
	flight int // bytes in flight when it was sent, its own included
	sent   time.Duration

	smallest bool // a Gate has sent it in the smallest window that it can have
}

// Parcels returns the number of parcels in flight.
func (w *Window) Parcels() int { return w.parcels }

// Free returns how many more bytes may be sent, which can be negative. Callers send a command of
// any size if nothing is in flight.
func (w *Window) Free(now time.Duration) int {
	if w.parcels == 0 && now-w.last > idleReset {
		w.size = 0
	}
	return max(w.size, cmp.Or(w.Min, MinWindow)) - w.bytes
}

// Send counts a positive number of bytes as in flight, until Done or Drop is called with the result.
func (w *Window) Send(bytes int, now time.Duration) Parcel {
	w.bytes += bytes
	w.parcels++
	return Parcel{bytes: bytes, flight: w.bytes, sent: now}
}

// Done removes a parcel that has arrived, and adjusts the size. The window shrinks at once, but
// grows to no more than twice what was in flight, because a throttle may let a short burst through.
func (w *Window) Done(p Parcel, now time.Duration) {
	w.Drop(p, now)
	took := max(now-p.sent, 1)
	if w.fastest == 0 || took < w.fastest {
		w.fastest = took
	}
	allowed := w.allowed()
	fits := int(float64(p.flight) * min(float64(allowed)/float64(took), 2))
	if took > allowed {
		w.size = min(w.size, fits)
	} else {
		w.size = min(max(w.size, fits), w.Max)
	}
}

// allowed returns the time that a full window may take.
func (w *Window) allowed() time.Duration { return w.Target + 2*min(w.fastest, w.Target) }

// Drop removes a parcel whose time says nothing about the throughput.
func (w *Window) Drop(p Parcel, now time.Duration) {
	w.bytes -= p.bytes
	w.parcels--
	w.last = now
}
