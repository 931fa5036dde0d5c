package workqueue

import (
	"fmt"
	"time"
)

// Schedule says when a task is due. Next returns the first tick after a time, and the zero
// time if there is none; the same on all nodes, whatever their clocks and time zones. See
// [Every], and package cron for crontab lines. A schedule with a String method is shown by it.
type Schedule interface {
	Next(after time.Time) time.Time
}

// Every is the schedule whose ticks are the multiples of d since the Unix epoch, so that all
// nodes find the same ones.
func Every(d time.Duration) Schedule { return every(d) }

// every is the schedule whose ticks are its multiples since the Unix epoch.
type every time.Duration

func (e every) String() string { return "every " + time.Duration(e).String() }

func (e every) Next(after time.Time) time.Time {
	if e <= 0 {
		return time.Time{}
	}
	n := after.UnixNano()
	past := n % int64(e)
	if past < 0 { // before 1970
		past += int64(e)
	}
	return time.Unix(0, n-past+int64(e)).UTC()
}

// CatchUp says what becomes of ticks that came while no node could submit them: none ran, or
// the cluster had no quorum.
type CatchUp uint8

const (
	// RunOnce submits one task for all that were missed, that of the last tick.
	RunOnce CatchUp = iota
	// SkipMissed submits the last tick only if it is less than a minute old. A change of leader
	// takes less, so that no tick is lost to one.
	SkipMissed
	// RunAll submits a task for each.
	RunAll
)

const (
	freshTick = time.Minute
	maxTicks  = 1000 // of one command: with more package machine refuses it, again and again
	leastTick = 100 * time.Millisecond
)

// dueTicks returns the ticks between last and now that are to become tasks, the oldest first.
func dueTicks(c CatchUp, s Schedule, last, now time.Time) (ticks []time.Time) {
	from := last
	if c != RunAll {
		from = latest(s, last, now)
	}
	for tick := s.Next(from); !tick.IsZero() && !tick.After(now) && len(ticks) < maxTicks; tick = s.Next(tick) {
		if c != SkipMissed || now.Sub(tick) < freshTick {
			ticks = append(ticks, tick)
		}
	}
	return ticks
}

// latest returns a time between last and now after which there is one tick until now, or
// none if there is none at all. It looks back further and further, since there may be a
// million ticks since last.
func latest(s Schedule, last, now time.Time) time.Time {
	// Nearly always, and every node looks each minute.
	if next := s.Next(last); next.IsZero() || next.After(now) {
		return last
	}
	for back := time.Second; ; back *= 8 {
		from := now.Add(-back)
		// Not positive: it has overflowed, and last is further back than a Duration reaches.
		if back <= 0 || from.Before(last) {
			from = last
		}
		tick := s.Next(from)
		if tick.IsZero() || tick.After(now) {
			if from.Equal(last) {
				return last
			}
			continue
		}
		for next := s.Next(tick); !next.IsZero() && !next.After(now); next = s.Next(tick) {
			from, tick = tick, next
		}
		return from
	}
}

// sane is a schedule that is asked for no harm: what its owner wrote may panic or stand still.
type sane struct{ Schedule }

// Next has no tick where the schedule panics or does not go on: whoever walks from tick to tick
// would never come to the end.
func (s sane) Next(after time.Time) (next time.Time) {
	defer func() {
		if recover() != nil {
			next = time.Time{}
		}
	}()
	if next = s.Schedule.Next(after); !next.After(after) {
		return time.Time{}
	}
	return next
}

// checkSchedule refuses a schedule that has no ticks, or too many.
func checkSchedule(schedule Schedule, now time.Time) error {
	s := sane{schedule}
	first := s.Next(now)
	if first.IsZero() {
		return invalid("Schedule", "has no tick to come")
	}
	if next := s.Next(first); !next.IsZero() && next.Sub(first) < leastTick {
		return invalid("Schedule", "has %v between two ticks, at least %v are needed", next.Sub(first), leastTick)
	}
	return nil
}

// String describes the schedule for people.
func (s sane) String() string {
	if t, ok := s.Schedule.(fmt.Stringer); ok {
		return clip(fmt.Sprint(t), maxName) // and not t.String(), which may panic
	}
	return clip(fmt.Sprintf("%T", s.Schedule), maxName)
}
