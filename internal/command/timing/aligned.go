package timing

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/timing/crontab"
)

// maxDelay excludes a zone that has moved across the date line. No pause of a daily schedule would end that delay.
const maxDelay = 12 * time.Hour

// Aligned is a schedule that continues where a node with another zone database has left it. Where the databases
// agree, it has the schedule's own ticks.
//
// If this node's clocks are behind, it omits the ticks whose local times are taken. If they are ahead, the expected
// tick may have passed here before it was due there. It then comes at the expected instant, and the following ones
// are delayed as much, until a pause in the schedule is longer than the delay.
type Aligned struct {
	own  Schedule
	spec *crontab.Spec // own, or nil if the ticks have no local times

	from        time.Time // the own ticks up to here are taken
	first, last time.Time // of the own ticks that are delayed
	delay       time.Duration
}

// Align returns a schedule that is right up to its first tick after now. last is the cluster's last tick.
func Align(s Schedule, p command.LocalProgress, last, now time.Time) *Aligned {
	a := &Aligned{own: s}
	spec, ok := s.(*crontab.Spec)
	if !ok || !spec.HasLocalTimes() {
		return a
	}

	a.spec = spec
	if p.Taken != 0 && spec.LocalTime(last) != p.Taken {
		a.from = spec.AfterLocal(p.Taken).Add(-1)
	}

	expected := time.Unix(0, p.Expected.At)
	if p.Expected.Local == 0 || !expected.After(last) || spec.LocalTime(expected) == p.Expected.Local {
		return a
	}
	own := spec.AfterLocal(p.Expected.Local - 1)
	inTime := own.After(last) && now.Sub(own) < FreshTick
	if delay := expected.Sub(own); !own.IsZero() && delay > 0 && delay <= maxDelay && !inTime {
		a.delayFrom(own, delay, now)
	}
	return a
}

// delayFrom delays a tick, and each later one that would otherwise not follow its predecessor.
func (a *Aligned) delayFrom(first time.Time, delay time.Duration, now time.Time) {
	a.first, a.last, a.delay = first, first, delay
	for !a.last.Add(delay).After(now) {
		next := a.own.Next(a.last)
		if next.IsZero() || next.Sub(a.last) > delay {
			return
		}
		a.last = next
	}
}

// Next returns the first tick after a time.
func (a *Aligned) Next(after time.Time) time.Time {
	tick := a.own.Next(later(after, a.from))
	if a.delay == 0 || tick.Before(a.first) || !after.Before(a.last.Add(a.delay)) {
		return tick
	}
	return a.own.Next(later(after.Add(-a.delay), a.first.Add(-1))).Add(a.delay)
}

// Own returns a tick without its delay, so that it shows the scheduled time in this node's zone.
func (a *Aligned) Own(tick time.Time) time.Time {
	if a.delay == 0 || tick.Before(a.first) || tick.After(a.last.Add(a.delay)) {
		return tick
	}
	return tick.Add(-a.delay)
}

// Locals returns the local times of a command's ticks, and of the one that follows them, which may be 0.
func (a *Aligned) Locals(ticks []uint64, following int64) (l command.LocalTicks) {
	if a.spec == nil {
		return l
	}

	local := func(at int64) int64 { return a.spec.LocalTime(a.Own(time.Unix(0, at))) }
	for _, tick := range ticks {
		l.Locals = append(l.Locals, uint64(local(int64(tick))))
	}
	if following != 0 {
		l.Following = command.LocalTick{At: following, Local: local(following)}
	}
	return l
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
