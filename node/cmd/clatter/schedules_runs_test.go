package main

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/internal/doctor"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue"
)

func TestAScheduleShowsItsRunsAndDoctorNotesAFailedOne(t *testing.T) {
	onPlatform(t, func(p *platform) {
		m := newMailRig(p)
		const period = 10 * time.Second
		payload := func(time.Time) string { return "digest" }
		require.NoError(p, m.queue.Cron(p.Context(), "digest", workqueue.Every(period), payload, workqueue.RunOnce,
			workqueue.Unique("digest", 0)))
		require.Equal(p, "[]\n", m.exits(exitOK, "schedules", "runs", "mail", "digest", "-o=json").stdout)
		m.exits(exitNotFound, "schedules", "runs", "mail", "digets")

		m.finish(nil)
		time.Sleep(3*period + time.Second)
		require.NoError(p, m.queue.PauseCron(p.Context(), "digest"))
		m.finish(dies("no\ttemplate"))
		dead := m.kept("dead")[0]
		const rows = `^TICK.*\n\S+ +done .*\n\S+ +dead +%s +no\\ttemplate\n\S+ +skipped +- +2 ticks .* task %[1]s .*\n$`
		require.Regexp(p, fmt.Sprintf(rows, dead), m.exits(exitOK, "schedules", "runs", "mail", "digest").stdout)
		require.Regexp(p, `"last_run": \{[^}]*"state": "dead"`, m.exits(exitOK, "schedules", "list", "-o=json").stdout)

		// The schedule remembers the outcome of a task that is gone.
		m.exits(exitOK, "tasks", "purge", "mail", "--all", "-y")
		require.Contains(p, m.exits(exitOK, "doctor").stdout, `The last run of schedule "digest"`)
		f := p.finding(m.pod, "schedule_failed")
		require.Equal(p, doctor.Note, f.Severity)
		require.Contains(p, f.Action, "schedules runs mail digest'")

		cancelled := p.ok(m.pod, "schedules", "run-now", "mail", "digest")
		m.exits(exitOK, "tasks", "cancel", "mail", cancelled, "-y")
		require.NotContains(p, m.exits(exitOK, "doctor").stdout, "The last run")

		backup := p.TempDir() + "/backup"
		p.ok(m.pod, "backup", "save", backup)
		p.ok(m.pod, "backup", "restore", backup)
		require.Regexp(p, `\n\S+ +restored +- +A backup`, m.exits(exitOK, "schedules", "runs", "mail", "digest").stdout)
		var runs []inspect.ScheduleRun
		require.NoError(p, json.Unmarshal([]byte(p.ok(m.pod, "schedules", "runs", "mail", "digest", "-o=json")), &runs))
		require.Len(p, runs, 5)
		require.Equal(p, 2, runs[2].Skipped)
	})
}

func TestAScheduleWhoseTasksKeepFailingSaysSo(t *testing.T) {
	onPlatform(t, func(p *platform) {
		m := newMailRig(p)
		payload := func(time.Time) string { return "digest" }
		require.NoError(p, m.queue.Cron(p.Context(), "digest", workqueue.Every(10*time.Second), payload, workqueue.RunOnce,
			workqueue.OrderKey("digest")))
		m.attempt("another task", retries("other"))
		time.Sleep(15 * time.Second)
		require.Empty(p, m.exits(exitOK, "schedules", "list").stderr, "a run that only waits is not failing")

		m.finish(retries("no pages"))
		require.Regexp(p, `\n\S+ +retry +\S+ +no pages\n`, m.exits(exitOK, "schedules", "runs", "mail", "digest").stdout)
		require.Contains(p, m.exits(exitOK, "queues", "show", "mail").stderr, `Schedule "digest" of "mail" is failing`)

		// The failing run leaves the last ten, which all wait behind it.
		time.Sleep(2 * time.Minute)
		require.Contains(p, m.exits(exitOK, "schedules", "list", "-o=json").stdout, `"failing_runs": 10`)
		require.Contains(p, m.exits(exitOK, "schedules", "list").stderr, "is failing (10 runs")
		require.Contains(p, p.finding(m.pod, "schedule_failed").Action, "schedules runs mail digest'")
	})
}
