package crontab

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// Next leaps over days and months, and must find what a look at each minute finds.
func TestNextPassesNoTick(t *testing.T) {
	testsize.Medium(t)
	for zone, around := range map[string]string{
		"UTC": "2026-02-25", "Europe/Berlin": "2026-03-27", "America/Santiago": "2026-09-04", "Australia/Lord_Howe": "2026-10-02",
		"Pacific/Apia": "2011-12-28", // the 30th was left out
	} {
		at, err := time.LoadLocation(zone)
		require.NoError(t, err)
		from, err := time.ParseInLocation(time.DateOnly, around, at)
		require.NoError(t, err)
		for _, spec := range []string{"0 0 * * *", "30 2 * * sat,sun", "*/20 1-3 29 * *", "5 0 1 * *", "15 * * oct,mar *", "0 0 30,31 dec *"} {
			s, err := Parse(spec, at)
			require.NoError(t, err)
			next := s.Next(from)
			for m := from.Add(time.Minute); m.Before(from.AddDate(0, 0, 8)); m = m.Add(time.Minute) {
				if s.ticks(m) == 0 {
					continue
				}
				require.True(t, next.Equal(m), "%s in %s: %v, not %v", spec, zone, m, next)
				next = s.Next(m)
			}
			require.True(t, next.After(from.AddDate(0, 0, 8).Add(-time.Second)), "%s in %s: %v is no tick", spec, zone, next)
		}
	}
}

func BenchmarkNext(b *testing.B) {
	for _, spec := range []string{"0 2 * * *", "0 2 1 * *", "0 2 1 1 *"} {
		s, err := Parse(spec, nil)
		require.NoError(b, err)
		b.Run(spec, func(b *testing.B) {
			for at := time.Unix(0, 0); b.Loop(); {
				s.Next(at)
			}
		})
	}
}
