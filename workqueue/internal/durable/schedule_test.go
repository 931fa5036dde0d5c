package durable

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/workqueue/cron"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

func TestTicksFromBeforeARewindAreNotCaughtUpAgain(t *testing.T) {
	now := time.Now().Truncate(time.Hour)
	table := &timetable{schedule: sane{Interval(time.Hour)}, record: command.CronRecord{Rewound: now.UnixNano()}}
	require.True(t, now.Equal(table.pastRewind(now.Add(-24*time.Hour), now.Add(time.Minute))), "the clock jumped forward again")
	require.Equal(t, now.Add(-time.Hour), table.pastRewind(now.Add(-time.Hour), now), "the time passed")
}

func TestTheDigestOfATimingIsStable(t *testing.T) {
	daily, err := cron.Parse("@daily", time.UTC)
	require.NoError(t, err)
	got := []uint64{definition(sane{Interval(time.Hour)}, queuetype.RunAll, &executor.Spec{}).Timing, definition(sane{daily}, queuetype.RunAll, &executor.Spec{}).Timing}
	require.Equal(t, []uint64{0x486564f764cd14de, 0xe5df17723d391787}, got, "it is stored, and another value would count as a change of every schedule")
}

func TestCatchUpDecidesWhatBecomesOfMissedTicks(t *testing.T) {
	at := func(s int) time.Time { return time.Unix(int64(s), 0).UTC() }
	for _, x := range []struct {
		c         queuetype.CatchUp
		s         time.Duration
		last, now int
		ticks     []int
	}{
		{queuetype.RunOnce, 10 * time.Second, 10, 19, nil},
		{queuetype.RunOnce, 10 * time.Second, 10, 20, []int{20}},
		{queuetype.RunOnce, 10 * time.Second, 10, 55, []int{50}},
		{queuetype.RunOnce, time.Second, 0, 1_000_000, []int{1_000_000}},
		{queuetype.RunOnce, 24 * time.Hour, 86400, 3*86400 + 500, []int{3 * 86400}},
		{queuetype.RunAll, 10 * time.Second, 10, 55, []int{20, 30, 40, 50}},
		{queuetype.SkipMissed, 10 * time.Second, 10, 55, []int{50}},
		{queuetype.SkipMissed, time.Hour, 0, 3659, []int{3600}},
		{queuetype.SkipMissed, time.Hour, 0, 3660, nil},
	} {
		var want []time.Time
		for _, s := range x.ticks {
			want = append(want, at(s))
		}
		require.Equal(t, want, dueTicks(x.c, Interval(x.s), at(x.last), at(x.now)), "%+v", x)
	}
	require.Len(t, dueTicks(queuetype.RunAll, Interval(time.Second), at(0), at(5000)), maxTicks)
	require.Equal(t, time.Unix(-10, 0).UTC(), Interval(10*time.Second).Next(time.Unix(-11, 0)))
}

// Each node looks each minute, and a look at a yearly schedule is not cheap.
func TestWhereNothingIsDueAScheduleIsHardlyAsked(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	for _, c := range []queuetype.CatchUp{queuetype.RunOnce, queuetype.SkipMissed, queuetype.RunAll} {
		asked := 0
		require.Empty(t, dueTicks(c, counted{Interval(365 * 24 * time.Hour), &asked}, now.Add(-24*time.Hour), now))
		require.LessOrEqual(t, asked, 2)
	}
}

// counted is a schedule that knows how often it was asked.
type counted struct {
	queuetype.Schedule
	asked *int
}

func (c counted) Next(after time.Time) time.Time { *c.asked++; return c.Schedule.Next(after) }
