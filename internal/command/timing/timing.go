// Package timing decides which ticks of a schedule are due. The nodes that run a registered schedule use it, and so
// does the leader for the stored ones. The state machine must not, because zone databases differ between replicas.
package timing

import (
	"math"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/timing/crontab"
)

// FreshTick is the age from which a tick counts as missed.
const FreshTick = time.Minute

// Schedule returns the first tick after a time, or the zero time if there is none.
type Schedule interface {
	Next(after time.Time) time.Time
}

// Plan is a schedule with all that decides which of its past ticks become tasks.
type Plan struct {
	Schedule Schedule
	CatchUp  command.CatchUp
	Expiry   time.Duration // 0 is none

	// See command.CronRecord.
	Previous       Schedule // nil if it is unknown
	Since, Rewound int64
}

// Due returns the ticks after last and up to now that are to become tasks, the oldest first.
func (p *Plan) Due(last, now time.Time) []time.Time { return p.first(command.MaxTicks, last, now) }

// first returns up to most of the due ticks.
func (p *Plan) first(most int, last, now time.Time) []time.Time {
	from := p.pastRewind(last, now)
	if p.Expiry > 0 && now.Sub(from) > p.Expiry {
		from = now.Add(-p.Expiry)
	}
	if since := time.Unix(0, p.Since); from.Before(since) {
		return dueTicks(p.CatchUp, changed{p.Schedule, p.Previous, since}, from, now, most)
	}
	return dueTicks(p.CatchUp, p.Schedule, from, now, most)
}

// pastRewind returns the time after which ticks count as missed. If the clock that caused a rewind
// was the wrong one and is corrected, the ticks that it jumps over have run already.
func (p *Plan) pastRewind(from, now time.Time) time.Time {
	before := time.Unix(0, p.Rewound)
	if p.Rewound == 0 || !from.Before(before) || now.Before(before) || now.Sub(p.Schedule.Next(from)) < FreshTick {
		return from
	}
	return before
}

// Next returns the first tick after a time in Unix ns, or 0 if there is none that fits.
func Next(s Schedule, after time.Time) int64 {
	next := s.Next(after)
	if next.IsZero() || next.After(time.Unix(0, math.MaxInt64)) {
		return 0
	}
	return next.UnixNano()
}

// dueTicks returns up to most ticks between last and now that are to become tasks, the oldest first.
func dueTicks(c command.CatchUp, s Schedule, last, now time.Time, most int) (ticks []time.Time) {
	from := last
	if c != command.RunAll {
		from = latest(s, last, now)
	}
	for tick := s.Next(from); !tick.IsZero() && !tick.After(now) && len(ticks) < most; tick = s.Next(tick) {
		if c != command.SkipMissed || now.Sub(tick) < FreshTick {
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

// Described returns the schedule that has a description, or nil if that is not one of workqueue.Every or
// package cron.
func Described(text string) Schedule {
	line, zone, parse := "@"+text, time.UTC, crontab.Parse // "every 1h0m0s"
	if words := strings.Fields(text); len(words) == 6 || len(words) == 7 {
		fields := len(words) - 1
		var err error
		if zone, err = time.LoadLocation(words[fields]); err != nil {
			return nil
		}
		line = strings.Join(words[:fields], " ")
		if fields == 6 {
			parse = crontab.ParseWithSeconds
		}
	}
	s, err := parse(line, zone)
	if err != nil {
		return nil
	}
	return s
}

// changed is a schedule that replaced another. Up to since it has only the ticks that both have:
// the others were never due.
type changed struct {
	current  Schedule
	previous Schedule // nil if it is unknown
	since    time.Time
}

func (c changed) Next(after time.Time) time.Time {
	for {
		tick := c.current.Next(after)
		if tick.IsZero() || tick.After(c.since) {
			return tick
		}
		after = c.since
		if c.previous == nil {
			continue
		}
		switch old := c.previous.Next(tick.Add(-1)); {
		case old.Equal(tick):
			return tick
		case old.After(tick) && !old.After(c.since):
			after = old.Add(-1)
		}
	}
}
