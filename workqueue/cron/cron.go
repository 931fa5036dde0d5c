// Package cron reads schedules in the five fields of a crontab line.
//
//	minute  hour  day of month  month  day of week
//	0-59    0-23  1-31          1-12   0-7, 0 and 7 are Sunday
//
// A field is *, a number, a range such as 9-17, either of the last two or * with a step, such as
// */15 or 8-18/2, or a list of these with commas. ? means the same as *. A step may be as large as
// its field, as in */60. Months and days of the week also have English names, in any case, in full
// or shortened to three letters or more. Sunday may be at either end of a range: sat-sun, 7-2. If
// neither day field begins with * a day that fits one of them is enough, as in crontab.
//
// In the day of month, L is the last day of the month and L-2 is two days before it.
//
// [ParseWithSeconds] reads six fields, of which the first is the second, 0-59.
//
// A descriptor may replace the fields:
//
//	@yearly, @annually   0 0 1 1 *
//	@monthly             0 0 1 * *
//	@weekly              0 0 * * 0
//	@daily, @midnight    0 0 * * *
//	@hourly              0 * * * *
//	@every 1h30m         the multiples of the duration since the Unix epoch, in any zone
//
// The line may begin with CRON_TZ=Europe/Berlin or TZ=Europe/Berlin, which overrides the zone given
// to [Parse]. White space, quotes around the line and a comment after # are ignored.
//
// # Time zones and daylight saving
//
// A schedule belongs to the time zone that it is parsed with, never to that of the machine: all
// nodes of a cluster must find the same ticks. What happens when clocks change depends on the
// hour field.
//
// If it allows every hour the schedule goes by the time that passes: "*/15 * * * *" has
// a tick each 15 minutes, also through the hour that is there twice.
//
// Otherwise it goes by what the clock on the wall shows, once each: "30 2 * * *" has one tick a
// day. Where 2:30 is left out the tick is at the moment when the clock is put forward, one for
// all that was left out; where it is there twice the first one counts.
//
// # Differences from robfig/cron
//
// Kubernetes uses robfig/cron. Its standard parser gives the same ticks, with these exceptions:
//
//   - The default zone is UTC, and TZ=Local is refused, because all nodes must find the same ticks.
//   - @every counts from the Unix epoch instead of the start of the process, for the same reason,
//     and does not round to seconds.
//   - When clocks change, robfig/cron omits a skipped time of day and repeats a repeated one.
//   - A day field is unrestricted if it begins with *, as in crontab. So "0 0 */2 * fri" means
//     Fridays with an odd date; in robfig/cron it means odd dates and also Fridays. There a field is
//     unrestricted if any element of its list is * without a step above 1.
//   - robfig/cron has no L.
//   - The days of the week end at 7, so the open range 1/2 includes Sunday.
//   - A step larger than its field (*/90), an empty list element and a date that never occurs are
//     errors.
package cron

import (
	"errors"
	"time"

	"github.com/clatter-go/clatter/internal/command/timing/crontab"
)

// Spec is a schedule. It is not changed after Parse and may be used by any goroutine.
type Spec struct{ spec crontab.Spec }

// SyntaxError says which field of a schedule cannot be read, or can never be met.
type SyntaxError struct{ Spec, Field, Reason string }

// Error says what is wrong.
func (e *SyntaxError) Error() string { return (*crontab.SyntaxError)(e).Error() }

// Parse reads a schedule of five fields for a time zone; nil is UTC. A zone prefix in spec overrides zone. Every
// error is a [*SyntaxError].
func Parse(spec string, zone *time.Location) (*Spec, error) {
	return exported(crontab.Parse(spec, zone))
}

// ParseWithSeconds is [Parse] for six fields with the seconds first, as in "*/10 * * * * *". The days of the week are
// still those of crontab, so write them as names in a line from Quartz, where Sunday is 1. A line whose first field
// is 0 is the same schedule as its other five fields.
func ParseWithSeconds(spec string, zone *time.Location) (*Spec, error) {
	return exported(crontab.ParseWithSeconds(spec, zone))
}

// exported converts the parser's results to the types of this package.
func exported(s *crontab.Spec, err error) (*Spec, error) {
	if syntax, ok := errors.AsType[*crontab.SyntaxError](err); ok {
		err = (*SyntaxError)(syntax)
	}
	if err != nil {
		return nil, err
	}
	return &Spec{*s}, nil
}

// String returns the fields and the zone, without seconds that are only 0, or a text such as "every 1h30m0s".
func (s *Spec) String() string { return s.spec.String() }

// Next returns the first tick after t.
func (s *Spec) Next(t time.Time) time.Time { return s.spec.Next(t) }
