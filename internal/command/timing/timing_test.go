package timing

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func every(d time.Duration) Schedule { return Described("every " + d.String()) }

func TestTicksFromBeforeARewindAreNotCaughtUpAgain(t *testing.T) {
	now := time.Now().Truncate(time.Hour)
	plan := &Plan{Schedule: every(time.Hour), Rewound: now.UnixNano()}
	require.True(t, now.Equal(plan.pastRewind(now.Add(-24*time.Hour), now.Add(time.Minute))), "the clock jumped forward again")
	require.Equal(t, now.Add(-time.Hour), plan.pastRewind(now.Add(-time.Hour), now), "the time passed")
}

func TestCatchUpDecidesWhatBecomesOfMissedTicks(t *testing.T) {
	at := func(s int) time.Time { return time.Unix(int64(s), 0).UTC() }
	for _, x := range []struct {
		c         command.CatchUp
		s         time.Duration
		last, now int
		ticks     []int
	}{
		{command.RunOnce, 10 * time.Second, 10, 19, nil},
		{command.RunOnce, 10 * time.Second, 10, 20, []int{20}},
		{command.RunOnce, 10 * time.Second, 10, 55, []int{50}},
		{command.RunOnce, time.Second, 0, 1_000_000, []int{1_000_000}},
		{command.RunOnce, 24 * time.Hour, 86400, 3*86400 + 500, []int{3 * 86400}},
		{command.RunAll, 10 * time.Second, 10, 55, []int{20, 30, 40, 50}},
		{command.SkipMissed, 10 * time.Second, 10, 55, []int{50}},
		{command.SkipMissed, time.Hour, 0, 3659, []int{3600}},
		{command.SkipMissed, time.Hour, 0, 3660, nil},
	} {
		var want []time.Time
		for _, s := range x.ticks {
			want = append(want, at(s))
		}
		require.Equal(t, want, dueTicks(x.c, every(x.s), at(x.last), at(x.now), command.MaxTicks), "%+v", x)
	}
	require.Len(t, dueTicks(command.RunAll, every(time.Second), at(0), at(5000), command.MaxTicks), command.MaxTicks)
}

// Each node looks each minute, and a look at a yearly schedule is not cheap.
func TestWhereNothingIsDueAScheduleIsHardlyAsked(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	for _, c := range []command.CatchUp{command.RunOnce, command.SkipMissed, command.RunAll} {
		asked := 0
		require.Empty(t, dueTicks(c, counted{every(365 * 24 * time.Hour), &asked}, now.Add(-24*time.Hour), now, command.MaxTicks))
		require.LessOrEqual(t, asked, 2)
	}
}

// counted is a schedule that knows how often it was asked.
type counted struct {
	Schedule
	asked *int
}

func (c counted) Next(after time.Time) time.Time { *c.asked++; return c.Schedule.Next(after) }
