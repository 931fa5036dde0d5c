// Package suspend says for how long the machine has been suspended, which the clock of package time
// leaves out (golang/go#24595). Whoever believes in a lease adds it, or would wake up believing in one
// that ran out meanwhile (protocol 3). Linux and macOS can tell; elsewhere it is 0.
package suspend

import (
	"sync/atomic"
	"time"
)

// recall is for how long an answer of the system about suspend is used again.
const recall = time.Millisecond

// sleepMeter says for how long the machine has been suspended. To ask the system takes two system calls,
// which were a twelfth of what a task costs, and every command and every task asks.
//
// The wall clock is read without one, and a suspend moves it on as well. So while it has hardly moved
// there was none. It decides only whether the system is asked: set forth or back, it costs a question.
type sleepMeter struct {
	ask  func() time.Duration
	last atomic.Pointer[sleepReading]
}

type sleepReading struct {
	at    instant // before the system was asked, so that a suspend in between is seen by the next one
	slept time.Duration
}

// instant is what both clocks say at one time.
type instant struct{ wall, mono time.Duration }

// Meter returns a function that tells the time of all suspends so far. It mostly makes no system call, and
// any goroutine may call it.
func Meter() func() time.Duration {
	m, base := &sleepMeter{ask: suspended}, time.Now()
	return func() time.Duration {
		now := time.Now()
		return m.read(instant{wall: time.Duration(now.UnixNano()), mono: now.Sub(base)})
	}
}

func (m *sleepMeter) read(now instant) time.Duration {
	r := m.last.Load()
	// The monotonic clock as well, for a wall clock that was set back by as much as the suspend took.
	if r == nil || (now.wall-r.at.wall).Abs() >= recall || (now.mono-r.at.mono).Abs() >= recall {
		r = &sleepReading{at: now, slept: m.measure(r)}
		m.last.Store(r)
	}
	return r.slept
}

// measure asks the system. A thread that is preempted between the two clock reads gets too high an
// answer, so any increase is confirmed before it counts as a suspend.
func (m *sleepMeter) measure(last *sleepReading) time.Duration {
	var known time.Duration
	if last != nil {
		known = last.slept
	}
	slept := m.ask()
	if slept > known {
		slept = min(slept, m.ask(), m.ask())
	}
	return slept
}
