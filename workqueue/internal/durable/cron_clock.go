package durable

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
)

// reached returns the time up to which the schedule has no more ticks to give.
func (t *timetable) reached() time.Time {
	return time.Unix(0, max(t.last.UnixNano(), t.record.Since)).UTC()
}

// inFuture reports whether the schedule is ahead of the leader's clock, which was wrong or is.
func (t *timetable) inFuture() bool { return t.reached().Sub(t.now()) > command.WallTolerance }

// checkClock reports a last tick in the future, and moves it back to the present if waiting for it
// would lose ticks. That can repeat ticks, so it takes a large error that this node's clock confirms.
func (t *timetable) checkClock() error {
	if !t.inFuture() {
		t.warned = false
		return nil
	}
	reached, now := t.reached(), t.now()
	if !t.warned {
		t.warned = true
		t.log().Warn("the last tick of a schedule is in the future; check the clocks of the voters", "last_tick", reached, "leader_time", now)
	}
	next := t.schedule.Next(now)
	if next.IsZero() || !next.Before(reached) || min(reached.Sub(now), time.Until(reached)) <= command.CronRewindAfter {
		return nil
	}
	err := t.request(command.CronRequest{Rewind: true})
	if err == nil && !t.inFuture() {
		t.warned = false
		t.log().Warn("a schedule continues from the present; ticks that ran under the wrong clock can run again", "last_tick", reached)
	}
	return err
}
