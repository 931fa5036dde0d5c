package crontab

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// ruleZone returns a zone whose transitions all follow from a POSIX TZ rule, whatever zone
// database the machine has.
func ruleZone(t *testing.T, rule string) *time.Location {
	// A TZif version 2 block with one zone type and no transitions.
	block := "TZif2" + string(make([]byte, 15+4*4)) + "\x00\x00\x00\x01\x00\x00\x00\x04" + "\x00\x00\x00\x00\x00\x00" + "UTC\x00"
	zone, err := time.LoadLocationFromTZData(rule, []byte(block+block+"\n"+rule+"\n"))
	require.NoError(t, err)
	return zone
}

func TestNextFindsEveryTickAroundTheEndOfALeapYear(t *testing.T) {
	testsize.Medium(t)
	for _, rule := range []string{
		"CET-1CEST,M3.5.0,M10.5.0/3",
		"PST8PDT,M3.2.0,M11.1.0",
		"<+1030>-10:30<+11>-11,M10.1.0,M4.1.0",
		"<+12>-12<+13>,M1.2.0,M6.1.0", // the clocks go forward inside the month that is skipped
	} {
		zone := ruleZone(t, rule)
		from, to := time.Date(2028, 12, 29, 12, 0, 0, 0, zone), time.Date(2029, 2, 2, 0, 0, 0, 0, zone)
		for _, spec := range []string{"0 9 * * 1-5", "0 0 1 * *", "59 23 31 12 *", "0 0 1 2 *"} {
			s, err := Parse(spec, zone)
			require.NoError(t, err)
			next := s.Next(from)
			for m := from.Add(time.Minute); m.Before(to); m = m.Add(time.Minute) {
				if s.fits(civil(m)) {
					require.True(t, next.Equal(m), "%s in %s: got %v, want %v", spec, rule, next, m)
					next = s.Next(m)
				}
			}
			require.False(t, next.Before(to), "%s in %s: %v is not a tick", spec, rule, next)
		}
	}
}

func TestNextFindsATickThatIsDecadesAway(t *testing.T) {
	zone := ruleZone(t, "CET-1CEST,M3.5.0,M10.5.0/3")
	s, err := Parse("0 0 29 2 */7", zone) // 29 February on a Sunday
	require.NoError(t, err)
	for from, want := range map[int]int{2032: 2060, 2088: 2128} {
		require.Equal(t, time.Date(want, 2, 29, 0, 0, 0, 0, zone), s.Next(time.Date(from, 2, 29, 0, 0, 0, 0, zone)))
	}
}
