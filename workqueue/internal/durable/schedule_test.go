package durable

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue/cron"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

func TestTheDigestOfATimingIsStable(t *testing.T) {
	daily, err := cron.Parse("@daily", time.UTC)
	require.NoError(t, err)
	got := []uint64{definition(sane{Interval(time.Hour)}, queuetype.RunAll, &executor.Spec{}).Timing, definition(sane{daily}, queuetype.RunAll, &executor.Spec{}).Timing}
	require.Equal(t, []uint64{0x486564f764cd14de, 0xe5df17723d391787}, got, "it is stored, and another value would count as a change of every schedule")
}

func TestAnIntervalCountsFromTheEpochAlsoBeforeIt(t *testing.T) {
	require.Equal(t, time.Unix(-10, 0).UTC(), Interval(10*time.Second).Next(time.Unix(-11, 0)))
}
