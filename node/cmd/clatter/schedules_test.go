package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/workqueue"
)

func TestSchedulesArePausedAndRun(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := shared(t)
	q, err := workqueue.Open[int64](c.node(t), "audits", workqueue.Config{})
	require.NoError(t, err)
	require.NoError(t, q.Cron(t.Context(), "rare", workqueue.Every(1e6*time.Hour), time.Time.Unix, workqueue.RunOnce))
	require.Regexp(t, `0s +- +2084-\S+ +active`, c.ok(t, "schedules", "list", "audits"))
	c.ok(t, "schedules", "pause", "audits", "rare")
	require.Regexp(t, `0s +- +- +paused`, c.ok(t, "schedules", "list", "audits"))
	id := strings.TrimSpace(c.ok(t, "schedules", "run-now", "audits", "rare"))
	c.fails(t, exitUsage, "tasks", "reschedule", "audits", id)
	c.ok(t, "tasks", "reschedule", "audits", id, "--at=2090-01-02T15:04:05Z")
	require.Contains(t, c.ok(t, "tasks", "show", "audits", id), "delayed until 2090-01-02")
	c.ok(t, "schedules", "resume", "audits", "rare")
	c.ok(t, "schedules", "remove", "audits", "rare", "--yes")
	c.fails(t, exitNotFound, "schedules", "pause", "audits", "rare")
}
