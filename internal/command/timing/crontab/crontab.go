// Package crontab parses crontab lines and computes their ticks. Package workqueue/cron documents the syntax.
package crontab

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/display"
)

// Spec is a schedule. It is not changed after Parse and may be used by any goroutine.
type Spec struct {
	text                              string
	zone                              *time.Location
	minutes, hours, days, months, wds uint64 // a bit for each value
	seconds                           uint64 // likewise; 1 in a line of five fields
	lastDays                          uint64 // bit n is L-n
	either                            bool   // one of the day fields is enough

	every time.Duration // of @every, which has no fields
}

// SyntaxError says which field of a schedule cannot be read, or can never be met.
type SyntaxError struct{ Spec, Field, Reason string }

// Error says what is wrong.
func (e *SyntaxError) Error() string {
	return fmt.Sprintf("schedule %s: %s: %s", display.Quote(e.Spec), e.Field, display.Text(e.Reason))
}

type field struct {
	name     string
	from, to int
	size     int      // the number of distinct values, and the largest step
	names    []string // from the first value on
}

var fields = [5]field{
	{"minute", 0, 59, 60, nil},
	{"hour", 0, 23, 24, nil},
	{"day of month", 1, 31, 31, nil},
	{"month", 1, 12, 12, []string{"january", "february", "march", "april", "may", "june", "july", "august", "september", "october", "november", "december"}},
	{"day of week", 0, 7, 7, []string{"sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"}},
}

var secondsField = field{"second", 0, 59, 60, nil}

var monthDays, weekdays = &fields[2], &fields[4]

// lastDayBit is the bit of L in a parsed day of month. L-n follows n bits later.
const lastDayBit = 32

const everyHour = 1<<24 - 1

// Parse reads a schedule of five fields for a time zone; nil is UTC. A zone prefix in spec overrides zone. Every
// error is a [*SyntaxError].
func Parse(spec string, zone *time.Location) (*Spec, error) { return parse(spec, zone, len(fields)) }

// ParseWithSeconds is [Parse] for six fields with the seconds first.
func ParseWithSeconds(spec string, zone *time.Location) (*Spec, error) {
	return parse(spec, zone, len(fields)+1)
}

// parse reads a line of count fields.
func parse(spec string, zone *time.Location, count int) (*Spec, error) {
	parts, zone, err := cutZone(split(spec), cmp.Or(zone, time.UTC))
	if err != nil {
		return nil, &SyntaxError{spec, "time zone", err.Error()}
	}
	if len(parts) > 0 && strings.EqualFold(parts[0], "@every") {
		d, err := interval(parts[1:])
		if err != nil {
			return nil, &SyntaxError{spec, "@every", err.Error()}
		}
		return &Spec{zone: zone, every: d}, nil
	}
	if parts, err = fieldsOf(parts, count); err != nil {
		return nil, &SyntaxError{spec, "the line", err.Error()}
	}
	second := "0"
	if len(parts) > len(fields) {
		second, parts = strings.ReplaceAll(parts[0], "?", "*"), parts[1:]
	}
	seconds, err := secondsField.parse(second)
	if err != nil {
		return nil, &SyntaxError{spec, secondsField.name, err.Error()}
	}
	var bits [5]uint64
	for i := range fields {
		f := &fields[i]
		parts[i] = strings.ReplaceAll(parts[i], "?", "*")
		if bits[i], err = f.parse(strings.ToLower(parts[i])); err != nil {
			return nil, &SyntaxError{spec, f.name, err.Error()}
		}
	}
	s := &Spec{
		text: strings.Join(parts, " "), zone: zone, seconds: seconds,
		minutes: bits[0], hours: bits[1], days: bits[2], months: bits[3], wds: bits[4] | bits[4]>>7&1,
		lastDays: bits[2] >> lastDayBit, either: parts[2][0] != '*' && parts[4][0] != '*',
	}
	if seconds != 1 { // the text identifies a stored schedule, which must not depend on the parser
		s.text = second + " " + s.text
	}
	if !s.possible() {
		return nil, &SyntaxError{spec, "day of month", "none of the months has such a day"}
	}
	return s, nil
}

// possible reports whether there is any such day: a schedule that never comes is a mistake.
func (s *Spec) possible() bool {
	longest := [...]int{0, 31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31}
	for m := 1; m <= 12; m++ {
		if s.months>>m&1 != 0 && (s.days|s.lastDays<<1)&(1<<(longest[m]+1)-1) != 0 {
			return true
		}
	}
	return s.either
}

func (f *field) parse(text string) (bits uint64, err error) {
	for part := range strings.SplitSeq(text, ",") {
		if f == monthDays && (part == "l" || strings.HasPrefix(part, "l-")) {
			offset, err := strconv.Atoi(cmp.Or(part[1:], "0"))
			if err != nil || offset < -30 {
				return 0, fmt.Errorf("%s is not L, or L-1 to L-30", display.Quote(part))
			}
			bits |= 1 << (lastDayBit - offset)
			continue
		}
		span, step, stepped := strings.Cut(part, "/")
		from, to, err := f.span(span, stepped)
		if err != nil {
			return 0, err
		}
		by := 1
		if stepped {
			if by, err = f.step(step); err != nil {
				return 0, err
			}
		}
		for v := from; v <= to; v += by {
			bits |= 1 << v
		}
	}
	return bits, nil
}

func (f *field) step(text string) (int, error) {
	by, err := strconv.Atoi(text)
	switch {
	case err != nil || by < 1:
		return 0, fmt.Errorf("the step %s is not 1 to %d", display.Quote(text), f.size)
	case by > f.size:
		return 0, fmt.Errorf("the step %s is not 1 to %d: a step counts within its field; for a longer interval use @every", display.Quote(text), f.size)
	}
	return by, nil
}

// span reads *, a value, or a range. A single value with a step goes on to the end.
func (f *field) span(text string, stepped bool) (from, to int, err error) {
	if text == "*" {
		return f.from, f.to, nil
	}
	first, last, ranged := strings.Cut(text, "-")
	if from, err = f.value(first); err != nil {
		return 0, 0, err
	}
	switch {
	case ranged:
		to, err = f.value(last)
	case stepped:
		to = f.to
	default:
		to = from
	}
	if f == weekdays && to < from { // Sunday is both 0 and 7
		if from == 7 {
			from = 0
		} else if to == 0 {
			to = 7
		}
	}
	if err == nil && to < from {
		err = fmt.Errorf("%s ends before it begins: write a range that wraps around as two, with a comma", display.Name(text))
	}
	return from, to, err
}

// value reads a number, a name, or at least the first three letters of a name.
func (f *field) value(text string) (int, error) {
	for i, name := range f.names {
		if len(text) >= 3 && strings.HasPrefix(name, text) {
			return f.from + i, nil
		}
	}
	if v, err := strconv.Atoi(text); err == nil && v >= f.from && v <= f.to {
		return v, nil
	}
	if quartz(text) {
		return 0, fmt.Errorf("%s is not %d to %d: of the extensions of Quartz, only L and L-n as the day of month are supported", display.Quote(text), f.from, f.to)
	}
	return 0, fmt.Errorf("%s is not %d to %d", display.Quote(text), f.from, f.to)
}

// quartz reports whether a value in lower case is one such as L, 15W or FRI#2.
func quartz(text string) bool {
	letters := strings.TrimLeft(text, "0123456789")
	return letters == "l" || letters == "w" || letters == "lw" || strings.Contains(text, "#")
}

// String returns the fields and the zone, without seconds that are only 0, or a text such as "every 1h30m0s".
func (s *Spec) String() string {
	if s.every > 0 {
		return "every " + s.every.String()
	}
	return s.text + " " + s.zone.String()
}

const (
	quarter = 15 * time.Minute // whole hours of all zones begin with one
	horizon = 41 * 366         // days; 29 February can take 40 years to fall on the same weekday again
)

// Next returns the first tick after t.
func (s *Spec) Next(t time.Time) time.Time {
	if s.every > 0 {
		// Truncate counts from the year 1.
		epoch := time.Unix(0, 0)
		offset := epoch.Sub(epoch.Truncate(s.every))
		return t.Add(-offset).Truncate(s.every).Add(offset).Add(s.every).In(s.zone)
	}
	minute := t.In(s.zone).Truncate(time.Minute)
	if next, ok := s.within(minute, int(t.Sub(minute)/time.Second)+1); ok {
		return next
	}
	t = minute.Add(time.Minute)
	for end := t.AddDate(0, 0, horizon); t.Before(end); {
		if next, ok := s.within(t, 0); ok {
			return next
		}
		switch c := civil(t); {
		case !s.today(c):
			t = s.nextDay(t, c)
		case s.hours>>c.Hour()&1 != 0:
			t = t.Add(time.Minute)
		default:
			t = t.Truncate(quarter).Add(quarter)
		}
	}
	return time.Time{}
}

// nextDay is the beginning of the next day, or month if this one has no tick, for a clock that shows c
// at t. It goes no further than to the next change of the clocks, which may be a tick. The result is
// always after t.
func (s *Spec) nextDay(t, c time.Time) time.Time {
	day := time.Date(c.Year(), c.Month(), c.Day()+1, 0, 0, 0, 0, time.UTC)
	if s.months>>c.Month()&1 == 0 {
		day = time.Date(c.Year(), c.Month()+1, 1, 0, 0, 0, 0, time.UTC)
	}
	next := t.Add(day.Sub(c))
	if _, change := t.ZoneBounds(); !change.IsZero() && change.Before(next) {
		next = change
	}
	if next.After(t) {
		return next
	}
	// On the last day of a leap year ZoneBounds can report an end that is not after t
	// (golang/go#81583). The next change is then unknown, so only a short step is safe.
	return t.Truncate(quarter).Add(quarter)
}

// civil is what the clock on the wall shows, as if it were UTC: there every minute exists, once.
func civil(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}

// today reports whether the day fits. A field of * fits every day, so that the other one decides.
func (s *Spec) today(c time.Time) bool {
	day, weekday := s.days>>c.Day()&1 != 0, s.wds>>c.Weekday()&1 != 0
	if !day && s.lastDays != 0 {
		last := time.Date(c.Year(), c.Month()+1, 0, 0, 0, 0, 0, time.UTC).Day()
		day = s.lastDays>>(last-c.Day())&1 != 0
	}
	return s.months>>c.Month()&1 != 0 && (day && weekday || s.either && (day || weekday))
}

func (s *Spec) fits(c time.Time) bool {
	return s.minutes>>c.Minute()&1 != 0 && s.hours>>c.Hour()&1 != 0 && s.today(c)
}

// within returns the first tick of the minute that begins at t, from a second on.
func (s *Spec) within(t time.Time, second int) (tick time.Time, ok bool) {
	for all := s.ticks(t); all>>second != 0; second++ {
		if all>>second&1 != 0 {
			return t.Add(time.Duration(second) * time.Second), true
		}
	}
	return time.Time{}, false
}

// ticks returns a bit for each second with a tick in the minute that begins at t.
func (s *Spec) ticks(t time.Time) (seconds uint64) {
	c := civil(t)
	if s.fits(c) {
		seconds = s.seconds
	}
	changed, _ := t.ZoneBounds()
	if s.hours == everyHour || changed.IsZero() {
		return seconds
	}
	_, before := changed.Add(-1).Zone()
	_, now := t.Zone()
	forward := time.Duration(now-before) * time.Second
	if t.Sub(changed) < -forward { // what the clock shows now it has shown before
		return 0
	}
	if t.Equal(changed) { // the clock has just left something out
		for skipped := forward; skipped > 0; skipped -= time.Minute {
			if s.fits(c.Add(-skipped)) {
				return seconds | 1
			}
		}
	}
	return seconds
}
