package cron_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue/cron"
)

func TestSecondsFollowTheRulesForDaylightSaving(t *testing.T) {
	for line, ticks := range map[string][]string{ // in UTC; the first is where the search begins
		"15,45 30 2 * 3 *":  {"2026-03-28 12:00:00", "2026-03-29 01:00:00", "2026-03-30 00:30:15"},
		"15,45 30 2 * 10 *": {"2026-10-25 00:00:00", "2026-10-25 00:30:15", "2026-10-25 00:30:45", "2026-10-26 01:30:15"},
		"15 0 2,3 * * *":    {"2026-03-28 12:00:00", "2026-03-29 01:00:00", "2026-03-29 01:00:15"},
		"59 30 * * * *":     {"2026-10-25 00:30:58.5", "2026-10-25 00:30:59", "2026-10-25 01:30:59"},
	} {
		s, err := cron.ParseWithSeconds("TZ=Europe/Berlin "+line, nil)
		require.NoError(t, err)
		at, err := time.Parse(time.DateTime, ticks[0])
		require.NoError(t, err)
		for _, want := range ticks[1:] {
			at = s.Next(at)
			require.Equal(t, want, at.UTC().Format(time.DateTime), line)
		}
	}
}

func TestAScheduleHasTheSameTextFromBothParsers(t *testing.T) {
	for six, five := range map[string]string{"0 */5 * * * ?": "*/5 * * * *", "@daily": "@daily", "@every 90s": "@every 90s"} {
		a, err := cron.ParseWithSeconds(six, nil)
		require.NoError(t, err)
		b, err := cron.Parse(five, nil)
		require.NoError(t, err)
		require.Equal(t, b, a)
	}
	s, err := cron.ParseWithSeconds("30 */5 * * * *", nil)
	require.NoError(t, err)
	require.Equal(t, "30 */5 * * * * UTC", s.String())
}

func TestNeitherParserGuessesWhatAFieldMeans(t *testing.T) {
	_, err := cron.Parse("0 */5 * * * *", nil)
	require.ErrorContains(t, err, "cron.ParseWithSeconds")
	for line, want := range map[string]string{"*/5 * * * *": "use cron.Parse", "0 0 12 * * ? 2030": "years", "60 * * * * *": "second: ", "0 0 12 * * * /bin/job": "command"} {
		_, err := cron.ParseWithSeconds(line, nil)
		require.ErrorContains(t, err, want)
	}
}
