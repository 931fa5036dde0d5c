package timing

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func TestSchedulesThatAreFarBehindShareACommand(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	behind := command.DueCron{Schedule: "every 1m0s", CatchUp: command.RunAll, Last: now.Add(-24 * time.Hour).UnixNano()}
	for schedules, ticks := range map[int]int{1: BatchTasks, 4: BatchTasks / 4, BatchTasks: 1} {
		batch := Batch(slices.Repeat([]command.DueCron{behind}, schedules), now)
		require.Len(t, batch.Crons, schedules)

		last := batch.Crons[schedules-1]
		require.Len(t, last.Ticks, ticks)
		require.Equal(t, int64(last.Ticks[ticks-1])+int64(time.Minute), last.Next)
	}
}
