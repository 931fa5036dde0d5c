package durable

import (
	"fmt"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/command/timing"
	"github.com/clatter-go/clatter/internal/command/timing/crontab"
	"github.com/clatter-go/clatter/workqueue/cron"
	"github.com/clatter-go/clatter/workqueue/internal/check"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// Interval is the schedule whose ticks are its multiples since the Unix epoch.
type Interval time.Duration

func (e Interval) String() string { return "every " + time.Duration(e).String() }

func (e Interval) Next(after time.Time) time.Time {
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

// ticksOf returns the schedule from which ticks are computed. A line of package cron becomes a [crontab.Spec], which
// also knows their local times. It keeps the caller's zone, which may not be from this machine's database.
func ticksOf(s queuetype.Schedule) timing.Schedule {
	switch s := s.(type) {
	case *crontab.Spec:
		return s
	case *cron.Spec:
		zone := sane{s}.Next(time.Now()).Location()
		line, parse := strings.TrimSuffix(fmt.Sprint(s), " "+zone.String()), crontab.Parse
		if len(strings.Fields(line)) == 6 {
			parse = crontab.ParseWithSeconds
		}
		if spec, err := parse(line, zone); err == nil {
			return spec
		}
	}
	return sane{s}
}

const leastTick = 100 * time.Millisecond

// sane is a schedule that is asked for no harm: what its owner wrote may panic or stand still.
type sane struct{ queuetype.Schedule }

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

// CheckSchedule refuses a schedule that has no ticks, or too many.
func CheckSchedule(schedule queuetype.Schedule, now time.Time) error {
	s := sane{schedule}
	first := s.Next(now)
	if first.IsZero() {
		return check.Invalid("Schedule", "has no tick to come")
	}
	if next := s.Next(first); !next.IsZero() && next.Sub(first) < leastTick {
		return check.Invalid("Schedule", "has %v between two ticks, at least %v are needed", next.Sub(first), leastTick)
	}
	return nil
}

// String describes the schedule for people.
func (s sane) String() string {
	if t, ok := s.Schedule.(fmt.Stringer); ok {
		return check.Truncate(fmt.Sprint(t), check.MaxName) // and not t.String(), which may panic
	}
	return check.Truncate(fmt.Sprintf("%T", s.Schedule), check.MaxName)
}
