package table

import (
	"math"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// RealClock measures real time, on which the delays, deadlines and retention periods that users
// give are kept. It is the cluster clock plus the time that passed, by the leaders' wall clocks,
// while the cluster clock stood still. At cluster version 1 it equals the cluster clock.
//
// Real time never goes back and is never slower than the cluster clock. So a wall clock that is
// behind delays nothing, and every alarm can be expressed in cluster time, in which the leader
// schedules its ticks. No lease reads this clock.
type RealClock struct {
	// The last adjustment: at cluster time Clock, real time was Now and the wall clock showed Wall.
	Clock, Now uint64
	Wall       int64

	Term        uint64 // of the last entry that had a stamp
	BehindSince uint64 // cluster time since which the wall clock is far behind; 0 if it is not
	Jumps       uint64 // steps of the wall clock that were reported

	// The last large step forward, and the last id that was minted before it.
	Leap   uint64
	LeapID command.TaskID

	// From cluster version 5 on: how far the expected wall clock was set back to follow a clock that
	// was behind, and the part of Leap that only undid such a step.
	SetBack, LeapUndid uint64
}

// At converts a cluster time to real time.
func (r *RealClock) At(clock uint64) uint64 { return Later(r.Now, clock-min(clock, r.Clock)) }

// ClockAt returns the cluster time at which a real time is reached if no outage comes first.
// some is false if the cluster clock ends before.
func (r *RealClock) ClockAt(t uint64) (clock uint64, some bool) {
	clock = r.Clock + (t - min(t, r.Now))
	return clock, clock >= r.Clock
}

// Lead returns by how much a wall clock reading is ahead of real time at a cluster time.
func (r *RealClock) Lead(clock uint64, wall int64) int64 {
	return SubWall(wall, AddWall(r.Wall, clock-min(clock, r.Clock)))
}

// Adjust moves real time and the expected wall clock forward from a cluster time on.
func (r *RealClock) Adjust(clock, realBy uint64, wallBy int64) {
	r.Wall = SubWall(AddWall(r.Wall, clock-min(clock, r.Clock)), -wallBy)
	r.Clock, r.Now = clock, Later(r.At(clock), realBy)
}

// Fields codes the clock for a snapshot.
func (r *RealClock) Fields(k *codec.Coder) {
	k.Uint64(&r.Clock)
	k.Uint64(&r.Now)
	k.Int64(&r.Wall)
	k.Uint64(&r.Term)
	k.Uint64(&r.BehindSince)
	k.Uint64(&r.Jumps)
	k.Uint64(&r.Leap)
	k.Uint64((*uint64)(&r.LeapID))
	if k.Has(version.Fifth) {
		k.Uint64(&r.SetBack)
		k.Uint64(&r.LeapUndid)
	}
}

// Later adds a duration to a cluster time; the end of time is the latest. Durations come
// from callers: a TTL of 1<<64-1 ns would otherwise have been over before it began.
func Later(clock, ns uint64) uint64 {
	if clock+ns < clock {
		return 1<<64 - 1
	}
	return clock + ns
}

// AddWall adds ns to a wall time. It saturates, because a stamp may carry any wall time.
func AddWall(wall int64, ns uint64) int64 { return SubWall(wall, -int64(min(ns, math.MaxInt64))) }

// SubWall returns a-b. It saturates, as AddWall does.
func SubWall(a, b int64) int64 {
	switch d := a - b; {
	case b < 0 && d < a:
		return math.MaxInt64
	case b > 0 && d > a || d == math.MinInt64:
		return -math.MaxInt64
	default:
		return d
	}
}
