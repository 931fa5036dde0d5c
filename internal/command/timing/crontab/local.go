package crontab

import (
	"math/bits"
	"time"
)

// HasLocalTimes reports whether each local time has at most one tick. A schedule for every hour ticks again in an hour
// that daylight saving repeats.
func (s *Spec) HasLocalTimes() bool { return s.every == 0 && s.hours != everyHour }

// LocalTime returns what the clocks show at a tick, in ns and as if the zone were UTC. For a tick that replaces times
// which the clocks have skipped, it is the last of those, so that it does not depend on when the clocks change.
func (s *Spec) LocalTime(tick time.Time) int64 {
	tick = tick.In(s.zone)
	c := civil(tick)
	if s.fits(c) && s.seconds>>c.Second()&1 != 0 {
		return c.UnixNano()
	}

	lastSecond := time.Duration(bits.Len64(s.seconds)-1) * time.Second
	before := civil(tick.Add(-1))
	for skipped := c.Add(-time.Minute); skipped.After(before); skipped = skipped.Add(-time.Minute) {
		if s.fits(skipped) {
			return skipped.Add(lastSecond).UnixNano()
		}
	}
	return c.UnixNano()
}

// AfterLocal returns the first tick with a later [Spec.LocalTime], or the zero time if there is none.
func (s *Spec) AfterLocal(local int64) time.Time {
	const day = 24 * time.Hour
	shown := time.Unix(0, local).In(s.zone)
	_, before := shown.Add(-day).Zone()
	_, after := shown.Add(day).Zone()

	tick := s.Next(shown.Add(-time.Duration(max(before, after)) * time.Second))
	for !tick.IsZero() && s.LocalTime(tick) <= local {
		tick = s.Next(tick)
	}
	return tick
}
