package flow

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
)

// Reads stands for the gate of reads where a [Backlog] takes a line.
const Reads = Lines

const backlogBytes = 16 << 20 // the most in flight for each gate

// Backlog holds the calls of a client back while its link has as many as the cluster applies in about a second,
// or as a session has room for. That keeps the leader's queue short for other clients, and a call that is given up
// while it waits here has certainly not happened. Each line has a [Gate]. So have reads, but theirs closes only while
// their answers are slow.
//
// A Backlog needs a call of Reset before it is used. It is not safe for concurrent use.
type Backlog[T any] struct {
	gates      [Reads + 1]Gate[T]
	places     Places
	answerSize int // the mean of recent reads
}

// Reset forgets what waits or is in flight, for a new link. target is that of the lines' windows.
func (b *Backlog[T]) Reset(target time.Duration) {
	for line := range Lines {
		b.gates[line] = NewGate[T](target, backlogBytes)
	}
	b.gates[Reads] = NewGate[T](0, backlogBytes)
}

// Gate returns the gate of a line, or of [Reads].
func (b *Backlog[T]) Gate(line Line) *Gate[T] { return &b.gates[line] }

// Waiting returns the number of calls in all gates.
func (b *Backlog[T]) Waiting() (n int) {
	for i := range b.gates {
		n += b.gates[i].Waiting()
	}
	return n
}

// Pass reports whether there is room for a call of that size, and then counts it as in flight.
func (b *Backlog[T]) Pass(line Line, size int, now time.Duration) (Parcel, bool) {
	g := &b.gates[line]
	if line == Reads {
		size += b.answerSize
	} else if !b.places.Allow(g.Parcels(), b.commandsInFlight(), now) {
		return Parcel{}, false
	}
	if !g.Fits(size, now) {
		return Parcel{}, false
	}
	return g.Send(size, now), true
}

func (b *Backlog[T]) commandsInFlight() (n int) {
	for line := range Lines {
		n += b.gates[line].Parcels()
	}
	return n
}

// Answer is what a [Backlog] learns from.
type Answer struct {
	Result  *command.Result
	Wanted  bool // the caller is still waiting
	Foreign bool // the command is not of the client's own sessions, so a refusal must not slow those down
}

// Answered frees the room of a call.
func (b *Backlog[T]) Answered(line Line, p Parcel, a Answer, now time.Duration) {
	b.gates[line].Done(p, a.Wanted, now)

	if line == Reads {
		b.answerSize += (len(a.Result.Body) - b.answerSize) / 8
	} else if !a.Foreign {
		b.places.Answered(a.Result, now)
	}
}

// OrderOf returns the order of a call that takes room. A command that has its sequence already is never
// overtaken, because it may be in the log, or its session may be waiting for it.
func OrderOf(line Line, signed bool) Order {
	if line != Reads && signed {
		return NeverOvertaken
	}
	return AnyOrder
}
