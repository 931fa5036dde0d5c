//go:build upgrade && !release1 && !release2 && !release3 && !release4 && !release5 && !release6 && !release7 && !release8

package main

import (
	"time"

	wq "github.com/clatter-go/clatter/workqueue"
)

func init() {
	features = append(features,
		feature{name: "stored schedules", since: 9, fill: fillStoredSchedules, read: readStoredSchedules, use: useStoredSchedules},
	)
}

func storedSchedules(d *dataset) *wq.Queue[string] { return queue(d, "stored schedules", wq.Config{}) }

// fillStoredSchedules stores a schedule with a distant tick, and a frequent one that is paused so that the data rests.
func fillStoredSchedules(d *dataset) {
	q := storedSchedules(d)
	check(q.PutCron(d.ctx, "distant", wq.Every(1e6*time.Hour), "manual", wq.RunOnce, wq.FairKey("tenant"), wq.Priority(7)))
	check(q.PutCron(d.ctx, "frequent", wq.Every(time.Second), "tick", wq.RunAll))
	check(q.PauseCron(d.ctx, "frequent"))
}

func readStoredSchedules(d *dataset) {
	d.unchanged("stored schedules", must(storedSchedules(d).Crons(d.ctx)))
}

// useStoredSchedules shows that the tasks are stored, and that the cluster ticks without a new PutCron.
func useStoredSchedules(d *dataset) {
	q := storedSchedules(d)
	task := must(q.Info(d.ctx, must(q.RunCron(d.ctx, "distant"))))
	var payload string
	check(task.Payload(&payload))
	expectEqual("payload of a stored schedule", payload, "manual")
	expectEqual("its fair key", task.FairKey, "tenant")
	expectEqual("its priority", task.Priority, 7)

	before := must(q.Crons(d.ctx))[1].LastTick
	check(q.ResumeCron(d.ctx, "frequent"))
	eventually("a tick of a stored schedule", func() bool { return must(q.Crons(d.ctx))[1].LastTick.After(before) })
	check(q.RemoveCron(d.ctx, "frequent"))
}
