package cron_test

import (
	"fmt"
	"testing"
	"time"
	_ "time/tzdata" // the tests must not depend on the zones of the machine

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/workqueue/cron"
)

const layout = "2006-01-02 15:04 MST"

func TestSchedulesFindTheirTicks(t *testing.T) {
	for _, x := range []struct{ spec, zone, from, ticks string }{
		{"*/20 * * * *", "UTC", "2026-03-01 10:20", "[2026-03-01 10:40 UTC 2026-03-01 11:00 UTC 2026-03-01 11:20 UTC]"},
		{"5 9-17/4 * * mon-fri", "UTC", "2026-03-06 13:05", "[2026-03-06 17:05 UTC 2026-03-09 09:05 UTC 2026-03-09 13:05 UTC]"},
		{"0 0 1,15 * *", "UTC", "2026-01-31 00:00", "[2026-02-01 00:00 UTC 2026-02-15 00:00 UTC 2026-03-01 00:00 UTC]"},
		{"0 12 13 * fri", "UTC", "2026-02-07 00:00", "[2026-02-13 12:00 UTC 2026-02-20 12:00 UTC 2026-02-27 12:00 UTC]"},  // either day field is enough
		{"0 12 */2 * fri", "UTC", "2026-02-07 00:00", "[2026-02-13 12:00 UTC 2026-02-27 12:00 UTC 2026-03-13 12:00 UTC]"}, // both, since one begins with *
		{"0 0 29 2 *", "UTC", "2096-03-01 00:00", "[2104-02-29 00:00 UTC 2108-02-29 00:00 UTC 2112-02-29 00:00 UTC]"},
		{"0 6 * * 7", "UTC", "2026-03-01 06:00", "[2026-03-08 06:00 UTC 2026-03-15 06:00 UTC 2026-03-22 06:00 UTC]"},
		{"50/5 23 31 dec *", "UTC", "2026-03-01 06:00", "[2026-12-31 23:50 UTC 2026-12-31 23:55 UTC 2027-12-31 23:50 UTC]"},

		// The clock is put forward from 2 to 3 on 29 March, and back from 3 to 2 on 25 October.
		{"30 2 * * *", "Europe/Berlin", "2026-03-28 00:00", "[2026-03-28 02:30 CET 2026-03-29 03:00 CEST 2026-03-30 02:30 CEST]"},
		{"*/30 2-3 * * *", "Europe/Berlin", "2026-03-29 00:00", "[2026-03-29 03:00 CEST 2026-03-29 03:30 CEST 2026-03-30 02:00 CEST]"},
		{"30 * * * *", "Europe/Berlin", "2026-03-29 00:30", "[2026-03-29 01:30 CET 2026-03-29 03:30 CEST 2026-03-29 04:30 CEST]"},
		{"30 2 * * *", "Europe/Berlin", "2026-10-24 12:00", "[2026-10-25 02:30 CEST 2026-10-26 02:30 CET 2026-10-27 02:30 CET]"},
		{"0 3 * * *", "Europe/Berlin", "2026-10-24 12:00", "[2026-10-25 03:00 CET 2026-10-26 03:00 CET 2026-10-27 03:00 CET]"},
		{"30 * * * *", "Europe/Berlin", "2026-10-25 01:30", "[2026-10-25 02:30 CEST 2026-10-25 02:30 CET 2026-10-25 03:30 CET]"},
		// Half an hour forward, at 2 on 4 October.
		{"15 2 * * *", "Australia/Lord_Howe", "2026-10-03 12:00", "[2026-10-04 02:30 +11 2026-10-05 02:15 +11 2026-10-06 02:15 +11]"},
		// Midnight itself is left out on 6 September.
		{"0 0 * * *", "America/Santiago", "2026-09-05 12:00", "[2026-09-06 01:00 -03 2026-09-07 00:00 -03 2026-09-08 00:00 -03]"},
	} {
		t.Run(x.spec+" "+x.zone, func(t *testing.T) {
			zone, err := time.LoadLocation(x.zone)
			require.NoError(t, err)
			at, err := time.ParseInLocation(layout[:16], x.from, zone)
			require.NoError(t, err)
			s, err := cron.Parse(x.spec, zone)
			require.NoError(t, err)
			var ticks []string
			for range 3 {
				at = s.Next(at)
				ticks = append(ticks, at.Format(layout))
			}
			require.Equal(t, x.ticks, fmt.Sprint(ticks))
		})
	}
}

// A day has one tick at a fixed time, whatever the clocks do.
func TestEachDayHasItsTick(t *testing.T) {
	testsize.Large(t)
	for _, name := range []string{"Europe/Berlin", "America/Santiago", "Australia/Lord_Howe", "Africa/Casablanca", "Asia/Kathmandu", "UTC"} {
		zone, err := time.LoadLocation(name)
		require.NoError(t, err)
		for _, spec := range []string{"0 0 * * *", "30 2 * * *", "0 3 * * *", "59 23 * * *"} {
			s, err := cron.Parse(spec, zone)
			require.NoError(t, err)
			at := time.Date(2026, 1, 1, 0, 0, 0, 0, zone).Add(-time.Minute)
			for day := range 366 {
				at = s.Next(at)
				want := time.Date(2026, 1, 1+day, 12, 0, 0, 0, zone)
				require.Equal(t, want.YearDay(), at.YearDay(), "%s in %s: %s", spec, name, at)
			}
		}
	}
}

func TestWhatIsNoScheduleIsRefusedWithItsField(t *testing.T) {
	for spec, field := range map[string]string{
		"": "the line", "* * * *": "the line", "60 * * * *": "minute", "* 24 * * *": "hour", "* * 0 * *": "day of month", "* * * 13 *": "month",
		"* * * * 8": "day of week", "5-1 * * * *": "minute", "*/0 * * * *": "minute", "a * * * *": "minute", "* * * anf *": "month", "1,,2 * * * *": "minute",
		"0 0 31 2,4 *": "day of month", "*/99999999999999999999 * * * *": "minute", "-1 * * * *": "minute",
	} {
		_, err := cron.Parse(spec, nil)
		var bad *cron.SyntaxError
		require.ErrorAs(t, err, &bad, spec)
		require.Equal(t, field, bad.Field, spec)
	}
}

func FuzzParse(f *testing.F) {
	for _, s := range []string{"* * * * *", "*/5 0-3 1,2 jan-mar mon", "0 0 29 2 *", "x"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, spec string) {
		s, err := cron.Parse(spec, nil)
		if err != nil {
			return
		}
		at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
		next := s.Next(at)
		require.True(t, next.After(at), "%q never comes", spec)
		require.Equal(t, next, s.Next(next.Add(-time.Second)))
	})
}

func ExampleParse() {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		fmt.Println(err)
		return
	}
	nightly, err := cron.Parse("30 2 * * *", berlin)
	if err != nil {
		fmt.Println(err)
		return
	}
	at := time.Date(2026, 3, 28, 12, 0, 0, 0, berlin)
	for range 2 {
		at = nightly.Next(at)
		fmt.Println(at)
	}
	_, err = cron.Parse("0 25 * * *", berlin)
	fmt.Println(err)
	// Output:
	// 2026-03-29 03:00:00 +0200 CEST
	// 2026-03-30 02:30:00 +0200 CEST
	// schedule "0 25 * * *": hour: "25" is not 0 to 23
}
