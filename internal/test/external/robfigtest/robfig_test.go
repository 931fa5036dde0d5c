// Package robfigtest compares package cron with robfig/cron. It is outside the main module so that
// programs that use clatter do not depend on robfig/cron.
package robfigtest

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	robfig "github.com/robfig/cron/v3"

	"github.com/clatter-go/clatter/workqueue/cron"
)

type field struct {
	from, to int
	names    []string
	day      bool
}

var fields = []field{
	{from: 0, to: 59},
	{from: 0, to: 23},
	{from: 1, to: 31, day: true},
	{from: 1, to: 12, names: strings.Fields("jan FEB Mar apr may jun jul aug sep oct nov dec")},
	{from: 0, to: 6, day: true, names: strings.Fields("sun MON Tue wed thu fri sat")},
}

// generator makes lines that avoid the documented differences.
type generator struct{ *rand.Rand }

func (g generator) pick(words ...string) string { return words[g.IntN(len(words))] }

func (g generator) value(f field, v int) string {
	if f.names != nil && g.IntN(2) == 0 {
		return f.names[v-f.from]
	}
	return fmt.Sprintf(g.pick("%d", "%02d"), v)
}

func (g generator) element(f field) string {
	first := f.from + g.IntN(f.to-f.from+1)
	span := g.value(f, first) + "-" + g.value(f, first+g.IntN(f.to-first+1))
	step := fmt.Sprint("/", 1+g.IntN(f.to-f.from+1))
	forms := []string{g.value(f, first), span, span + step}
	if !f.day {
		forms = append(forms, "*"+step, g.value(f, first)+step)
	}
	return g.pick(forms...)
}

func (g generator) line(fields []field) string {
	prefix := g.pick("TZ=", "CRON_TZ=") + g.pick("UTC", "Asia/Tokyo", "Asia/Kathmandu", "Europe/Berlin", "America/New_York", "Australia/Sydney")
	if g.IntN(20) == 0 {
		return prefix + " " + g.pick("@yearly", "@annually", "@monthly", "@weekly", "@daily", "@midnight", "@hourly")
	}
	words := []string{prefix}
	for _, f := range fields {
		words = append(words, g.pick("*", g.pick("*", "?"), g.element(f), g.element(f), g.element(f)+","+g.element(f)))
	}
	return strings.Join(words, " ")
}

// nearClockChange reports whether the clocks of t's zone change within two hours of t.
func nearClockChange(t time.Time) bool {
	_, before := t.Add(-2 * time.Hour).Zone()
	_, after := t.Add(2 * time.Hour).Zone()
	return before != after
}

func TestNextAgreesOnGeneratedLines(t *testing.T) {
	compareLines(t, fields, cron.Parse, robfig.ParseStandard)
}

func TestNextAgreesOnGeneratedLinesWithSeconds(t *testing.T) {
	theirs := robfig.NewParser(robfig.Second | robfig.Minute | robfig.Hour | robfig.Dom | robfig.Month | robfig.Dow | robfig.Descriptor)
	compareLines(t, append([]field{{from: 0, to: 59}}, fields...), cron.ParseWithSeconds, theirs.Parse)
}

func compareLines(t *testing.T, fields []field, parseOurs func(string, *time.Location) (*cron.Spec, error), parseTheirs func(string) (robfig.Schedule, error)) {
	g := generator{rand.New(rand.NewPCG(1, 2))}
	const lines, ticks = 5000, 10
	compared := 0
	for range lines {
		line := g.line(fields)
		theirs, err := parseTheirs(line)
		if err != nil {
			t.Fatalf("robfig/cron refuses %q: %v", line, err)
		}
		at := time.Date(2026, 1, 1, 0, 0, g.IntN(4*365*86400), 0, time.UTC)
		ours, err := parseOurs(line, nil)
		if err != nil {
			if next := theirs.Next(at); !next.IsZero() {
				t.Fatalf("%v, but robfig/cron has a tick at %v", err, next)
			}
			continue
		}
		for range ticks {
			got, want := ours.Next(at), theirs.Next(at)
			if got.Equal(want) {
				compared++
			} else if !nearClockChange(got) && !nearClockChange(want.In(got.Location())) {
				t.Fatalf("%q after %v: got %v, robfig/cron has %v", line, at, got, want)
			}
			at = got
		}
	}
	if compared < lines*ticks*98/100 {
		t.Errorf("only %d of %d ticks were compared", compared, lines*ticks)
	}
}

func TestTheDocumentedDifferences(t *testing.T) {
	const layout = "2006-01-02 15:04"
	for _, c := range []struct{ line, after, ours, theirs string }{
		{"@every 1h", "2026-02-07 00:10", "2026-02-07 01:00", "2026-02-07 01:10"},
		{"TZ=Europe/Berlin 30 2 * * *", "2026-03-28 12:00", "2026-03-29 01:00", "2026-03-30 00:30"},
		{"TZ=Europe/Berlin 30 2 * * *", "2026-10-25 00:30", "2026-10-26 01:30", "2026-10-25 01:30"},
		{"TZ=UTC 0 0 */2 * fri", "2026-02-07 00:00", "2026-02-13 00:00", "2026-02-09 00:00"},
		{"TZ=UTC 0 0 1,* * fri", "2026-02-07 00:00", "2026-02-08 00:00", "2026-02-13 00:00"},
		{"TZ=UTC 0 0 * * 1/2", "2026-02-07 00:00", "2026-02-08 00:00", "2026-02-09 00:00"},
	} {
		after, err := time.Parse(layout, c.after)
		if err != nil {
			t.Fatal(err)
		}
		ours, err := cron.Parse(c.line, nil)
		if err != nil {
			t.Fatal(err)
		}
		theirs, err := robfig.ParseStandard(c.line)
		if err != nil {
			t.Fatal(err)
		}
		if a, b := ours.Next(after).UTC().Format(layout), theirs.Next(after).UTC().Format(layout); a != c.ours || b != c.theirs {
			t.Errorf("%q after %s: got %s and %s, want %s and %s", c.line, c.after, a, b, c.ours, c.theirs)
		}
	}
	for _, line := range []string{"TZ=Local 0 0 * * *", "*/90 * * * *", "1,,2 * * * *", "0 0 30 2 *"} {
		_, ours := cron.Parse(line, nil)
		if _, theirs := robfig.ParseStandard(line); ours == nil || theirs != nil {
			t.Errorf("%q: got errors %v and %v, want only the first", line, ours, theirs)
		}
	}
}
