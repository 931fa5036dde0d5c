package machine

import (
	"math"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// realClock measures real time, on which the delays, deadlines and retention periods that users
// give are kept. It is the cluster clock plus the time that passed, by the leaders' wall clocks,
// while the cluster clock stood still. At cluster version 1 it equals the cluster clock.
//
// Real time never goes back and is never slower than the cluster clock. So a wall clock that is
// behind delays nothing, and every alarm can be expressed in cluster time, in which the leader
// schedules its ticks. No lease reads this clock.
type realClock struct {
	// The last adjustment: at cluster time clock, real time was now and the wall clock showed wall.
	clock, now uint64
	wall       int64

	term        uint64 // of the last entry that had a stamp
	behindSince uint64 // cluster time since which the wall clock is more than wallSlack behind; 0 if it is not
	jumps       uint64 // steps of the wall clock that were reported

	// The last step forward of more than wallSlack, and the last id that was minted before it.
	leap   uint64
	leapID command.TaskID
}

const (

	// wallSlack separates a wall clock that was set to another time from ordinary skew.
	wallSlack = 60 * second

	// wallPatience is how long a wall clock must stay behind until it is taken as correct. While
	// it counts as behind, an outage shorter than its lag is not seen.
	wallPatience = 3600 * second
)

// now returns the real time of the command or alarm in hand.
func (a *applyStep) now() uint64 { return a.real.at(a.clock) }

// now returns the real time of the last entry.
func (m *Machine) now() uint64 { return m.real.at(m.clock) }

// at converts a cluster time to real time.
func (r *realClock) at(clock uint64) uint64 { return later(r.now, clock-min(clock, r.clock)) }

// clockAt returns the cluster time at which a real time is reached if no outage comes first.
// some is false if the cluster clock ends before.
func (r *realClock) clockAt(t uint64) (clock uint64, some bool) {
	clock = r.clock + (t - min(t, r.now))
	return clock, clock >= r.clock
}

// lead returns by how much a wall clock reading is ahead of real time at a cluster time.
func (r *realClock) lead(clock uint64, wall int64) int64 {
	return wallMinus(wall, wallPlus(r.wall, clock-min(clock, r.clock)))
}

// adjust moves real time and the expected wall clock forward from a cluster time on.
func (r *realClock) adjust(clock, realBy uint64, wallBy int64) {
	r.wall = wallMinus(wallPlus(r.wall, clock-min(clock, r.clock)), -wallBy)
	r.clock, r.now = clock, later(r.at(clock), realBy)
}

// wallPlus and wallMinus saturate, because a stamp may carry any wall time.
func wallPlus(wall int64, ns uint64) int64 { return wallMinus(wall, -int64(min(ns, math.MaxInt64))) }

func wallMinus(a, b int64) int64 {
	switch d := a - b; {
	case b < 0 && d < a:
		return math.MaxInt64
	case b > 0 && d > a || d == math.MinInt64:
		return -math.MaxInt64
	default:
		return d
	}
}

// startRealTime is the migration to version 2. Real time continues from the cluster clock, so
// stored times need no conversion. It starts at the given wall time also for a backup of version 1:
// under the rules that wrote it no time passes while it is stored, so it is restored whole.
func startRealTime(m *Machine, clock uint64, wall int64) {
	m.real = realClock{clock: clock, now: m.real.at(clock), wall: wall, term: m.term}
	m.wall = wall
}

// followWall brings real time up to the wall clock of an entry. It runs before anything else of
// the entry, so that no task starts whose deadline passed during an outage. It returns the step of
// the wall clock since the previous entry if that is to be reported, and otherwise 0.
func (m *Machine) followWall(s *command.Stamp, term uint64) (jump int64) {
	if m.version < version.Second {
		return 0
	}
	r := &m.real
	// Between two terms a step forward cannot be told from an outage.
	step := wallMinus(s.Wall, wallPlus(m.wall, s.Clock-m.clock))
	if step < -command.WallTolerance || step > command.WallTolerance && term == r.term {
		jump = step
		r.jumps++
	}
	r.term = term

	lead := r.lead(s.Clock, s.Wall)
	switch lag := uint64(-lead); {
	case lead > 0:
		// The upper half of the range is left for the durations that are added to real time.
		r.adjust(m.clock, min(uint64(lead), math.MaxInt64-min(m.now(), math.MaxInt64)), lead)
		if lead > wallSlack {
			r.leap, r.leapID = uint64(lead), command.TaskID(m.numbered(m.ids))
		}
	case lag <= wallSlack:
	case max(lag, r.leap)-min(lag, r.leap) < wallSlack:
		// The clock is back where it was before the last leap, which therefore was no outage.
		r.adjust(m.clock, 0, lead)
		m.tasks.correctClock(r.leapID, lag, m.now())
		r.leap, r.leapID = 0, 0
	case r.behindSince != 0 && s.Clock-r.behindSince >= wallPatience:
		r.adjust(m.clock, 0, lead)
	default:
		if r.behindSince == 0 {
			r.behindSince = max(s.Clock, 1)
		}
		return jump
	}
	r.behindSince = 0
	return jump
}

// inheritRealTime continues the real time of a backup, plus the wall time since it was taken.
// All state that holds real times comes from the backup, so none of them needs to be moved.
func (m *Machine) inheritRealTime(a *apply, old *Machine) {
	if m.version < version.Second {
		return
	}
	m.real.adjust(a.clock, 0, 0)
	m.real.now = later(old.now(), uint64(max(wallMinus(a.wall, old.wall), 0)))
	m.real.leap, m.real.leapID = 0, 0
}

func (r *realClock) Fields(k *codec.Coder) {
	k.Uint64(&r.clock)
	k.Uint64(&r.now)
	k.Int64(&r.wall)
	k.Uint64(&r.term)
	k.Uint64(&r.behindSince)
	k.Uint64(&r.jumps)
	k.Uint64(&r.leap)
	k.Uint64((*uint64)(&r.leapID))
}

func (m *Machine) wallClock() command.WallClock {
	c := command.WallClock{Time: m.wall, Jumps: m.real.jumps}
	if m.version >= version.Second {
		c.Behind = uint64(max(-m.real.lead(m.clock, m.wall), 0))
	}
	return c
}
