package crontab

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLCountsFromTheEndOfTheMonth(t *testing.T) {
	t.Parallel()
	for line, want := range map[string][]string{
		"0 9 L * *":               {"2028-01-31", "2028-02-29", "2028-03-31", "2028-04-30"},
		"0 9 l feb ?":             {"2028-02-29", "2029-02-28"},
		"0 9 15,L-2 * *":          {"2028-01-15", "2028-01-29", "2028-02-15", "2028-02-27"},
		"0 9 L-30 * *":            {"2028-01-01", "2028-03-01", "2028-05-01"},
		"TZ=Asia/Tokyo 0 0 L * *": {"2028-01-30", "2028-02-28"},
	} {
		s, err := Parse(line, nil)
		require.NoError(t, err)
		tick := time.Date(2028, 1, 1, 0, 0, 0, 0, time.UTC)
		for _, day := range want {
			tick = s.Next(tick)
			require.Equal(t, day, tick.UTC().Format(time.DateOnly), line)
		}
	}
	for _, line := range []string{"0 9 L-31 * *", "0 9 L- * *", "0 9 L--1 * *", "0 9 L/2 * *", "0 9 1-L * *", "0 9 L-29 feb *", "L 9 * * *"} {
		_, err := Parse(line, nil)
		require.ErrorAs(t, err, new(*SyntaxError), line)
	}
}
