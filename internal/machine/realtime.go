package machine

import (
	"math"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

const (
	// second is one second in ns.
	second = 1_000_000_000

	// wallSlack separates a wall clock that was set to another time from ordinary skew.
	wallSlack = 60 * second

	// wallPatience is how long a wall clock must stay behind until it is taken as correct. While
	// it counts as behind, an outage shorter than its lag is not seen.
	wallPatience = 3600 * second
)

// now returns the real time of the last entry.
func (m *Machine) now() uint64 { return m.Real.At(m.clock) }

// startRealTime is the migration to version 2. Real time continues from the cluster clock, so
// stored times need no conversion. It starts at the given wall time also for a backup of version 1:
// under the rules that wrote it no time passes while it is stored, so it is restored whole.
func startRealTime(m *Machine, clock uint64, wall int64) {
	m.Real = table.RealClock{Clock: clock, Now: m.Real.At(clock), Wall: wall, Term: m.term}
	m.wall = wall
}

// followWall brings real time up to the wall clock of an entry. It runs before anything else of
// the entry, so that no task starts whose deadline passed during an outage. It returns the step of
// the wall clock since the previous entry if that is to be reported, and otherwise 0.
func (m *Machine) followWall(s *command.Stamp, term uint64) (jump int64) {
	if m.ClusterVersion < version.Second {
		return 0
	}
	r := &m.Real
	// Between two terms a step forward cannot be told from an outage.
	step := table.SubWall(s.Wall, table.AddWall(m.wall, s.Clock-m.clock))
	if step < -command.WallTolerance || (step > command.WallTolerance && term == r.Term) {
		jump = step
		r.Jumps++
	}
	r.Term = term

	lead := r.Lead(s.Clock, s.Wall)
	switch lag := uint64(-lead); {
	case lead > 0:
		if undid := catchUp(r, m.clock, lead); lead > wallSlack {
			r.Leap, r.LeapUndid, r.LeapID = uint64(lead), undid, command.TaskID(m.WithIncarnation(m.IDs))
		}
	case lag <= wallSlack:
	case max(lag, r.Leap)-min(lag, r.Leap) < wallSlack:
		// The clock is back where it was before the last leap, which therefore was no outage.
		m.setWallBack(lead)
		if lag > r.LeapUndid {
			m.tasks.CorrectClock(r.LeapID, lag-r.LeapUndid, m.now())
		}
		r.Leap, r.LeapUndid, r.LeapID = 0, 0, 0
	case r.BehindSince != 0 && s.Clock-r.BehindSince >= wallPatience:
		m.setWallBack(lead)
	default:
		if r.BehindSince == 0 {
			r.BehindSince = max(s.Clock, 1)
		}
		return jump
	}
	r.BehindSince = 0
	return jump
}

// setWallBack takes a wall clock that is behind as correct. lead is negative. From cluster version 5 on the
// step is remembered, because that clock may be the wrong one after all.
func (m *Machine) setWallBack(lead int64) {
	m.Real.Adjust(m.clock, 0, lead)
	if m.ClusterVersion >= version.Fifth {
		m.Real.SetBack = table.Later(m.Real.SetBack, uint64(-lead))
	}
}

// catchUp follows a wall clock that is ahead of real time by lead, and returns the part that did not
// count as an outage. A step of at least half of what the clock was set back is taken for its correction,
// because real time has counted that period already. Smaller steps are outages, or a clock that was
// rightly set back by a year would hide them all.
func catchUp(r *table.RealClock, clock uint64, lead int64) (undid uint64) {
	if lead > wallSlack && uint64(lead) >= r.SetBack/2 {
		undid = min(uint64(lead), r.SetBack)
		r.SetBack -= undid
	}
	// The upper half of the range is left for the durations that are added to real time.
	r.Adjust(clock, min(uint64(lead)-undid, math.MaxInt64-min(r.At(clock), math.MaxInt64)), lead)
	return undid
}

// inheritRealTime continues the real time of a backup, plus the wall time since it was taken.
// All state that holds real times comes from the backup, so none of them needs to be moved.
//
// From cluster version 5 on it also takes over what the backup knows of the wall clock, so that a clock
// which was behind at the backup, or is behind now, ages nothing when it is corrected.
func (m *Machine) inheritRealTime(a *apply, old *Machine) {
	if m.ClusterVersion < version.Second {
		return
	}
	if r := &m.Real; m.ClusterVersion >= version.Fifth {
		*r = table.RealClock{Clock: a.Clock, Now: old.now(), Wall: old.Real.Wall, SetBack: old.Real.SetBack, Term: r.Term, Jumps: r.Jumps}
		catchUp(r, a.Clock, max(r.Lead(a.Clock, a.Wall), 0))
		return
	}
	m.Real.Adjust(a.Clock, 0, 0)
	m.Real.Now = table.Later(old.now(), uint64(max(table.SubWall(a.Wall, old.wall), 0)))
	m.Real.Leap, m.Real.LeapID = 0, 0
}

func (m *Machine) wallClock() command.WallClock {
	c := command.WallClock{Time: m.wall, Jumps: m.Real.Jumps}
	if m.ClusterVersion >= version.Second {
		c.Behind = uint64(max(-m.Real.Lead(m.clock, m.wall), 0))
	}
	return c
}
