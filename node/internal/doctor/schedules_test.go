package doctor

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/internal/inspect"
)

func TestThousandsOfFailedSchedulesMakeTenNotes(t *testing.T) {
	t.Parallel()
	e := healthyExamination()
	for i := range 2000 {
		run := inspect.ScheduleRun{Tick: e.now.Add(time.Duration(i) * time.Second), Task: "d7", State: "dead"}
		e.schedules = append(e.schedules, inspect.Schedule{Queue: "mail", Name: fmt.Sprint("tenant ", i), LastRun: run})
	}

	findings := e.diagnose()
	require.Len(t, findings, maxRepeats)
	for _, f := range findings {
		require.Equal(t, Note, f.Severity)
	}
	require.Contains(t, findings[0].Action, `'clatter schedules runs mail "tenant 1999"'`)
	require.Contains(t, findings[maxRepeats-1].Problem, "There are 1990 more like this.")
}
