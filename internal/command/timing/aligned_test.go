package timing

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

// The zones change their clocks by an hour, half an hour, two hours, at midnight, and by a whole day.
func TestAlignedHasTheOwnTicksWhereDatabasesAgree(t *testing.T) {
	lines := []string{"30 2 * * *", "0,30 0-3 * * *", "15 1,2 * * *", "0 0 * * *", "10,50 0 2,3 * * *", "*/20 * * * *", "0 * * * *"}
	for _, zone := range []string{"America/New_York", "Australia/Lord_Howe", "Antarctica/Troll", "America/Havana", "Pacific/Apia"} {
		location, err := time.LoadLocation(zone)
		require.NoError(t, err)

		change := time.Date(2011, 6, 1, 0, 0, 0, 0, location)
		for range 3 {
			_, change = change.ZoneBounds()
			for _, line := range lines {
				requireOwnTicks(t, line+" "+zone, change)
			}
			requireOwnTicks(t, "every 50m0s", change)
		}
	}
}

// requireOwnTicks follows a schedule through the days around a time, with a pause after every second tick.
func requireOwnTicks(t *testing.T, description string, around time.Time) {
	s := Described(description)
	require.NotNil(t, s, description)

	var progress command.LocalProgress
	for i, last := 0, around.Add(-36*time.Hour); last.Before(around.Add(36 * time.Hour)); i++ {
		tick := s.Next(last)
		late := tick.Add(2 * FreshTick)
		a := Align(s, progress, last, late)
		require.Equal(t, tick, a.Next(last), description)
		require.Equal(t, tick, a.Own(tick), description)

		if l := a.Locals([]uint64{uint64(tick.UnixNano())}, Next(a, tick)); len(l.Locals) > 0 {
			require.Greater(t, int64(l.Locals[0]), progress.Taken, "%s at %v", description, tick)
			progress = command.LocalProgress{Taken: int64(l.Locals[0]), Expected: l.Following}
		}
		last = tick.Add(time.Duration(i%2) * time.Second)
	}
}

// Samoa skipped 30 December 2011. The last tick is from a node whose database lacks that.
func TestAlignedIsNotDelayedAcrossTheDateLine(t *testing.T) {
	outdated, current := Described("0 9 * * * Etc/GMT+10"), Described("0 9 * * * Pacific/Apia")
	last := outdated.Next(time.Date(2011, 12, 31, 0, 0, 0, 0, time.UTC))
	tick := outdated.Next(last)
	l := Align(outdated, command.LocalProgress{}, last.Add(-1), last).Locals([]uint64{uint64(last.UnixNano())}, tick.UnixNano())

	a := Align(current, command.LocalProgress{Taken: int64(l.Locals[0]), Expected: l.Following}, last, tick)
	require.WithinDuration(t, tick, a.Next(last), 0)
	require.WithinDuration(t, tick, a.Own(tick), 0, "or every later tick would have the date of the day before")
}
