//go:build upgrade && !release1 && !release2 && !release3 && !release4 && !release5 && !release6

package main

import (
	"errors"
	"iter"
	"strings"
	"time"

	wq "github.com/clatter-go/clatter/workqueue"
)

func init() {
	features = append(features,
		feature{name: "kept keys and payloads", since: 7, fill: fillKept, read: readKept, use: useKept},
		feature{name: "ends", since: 7, fill: fillEnds, use: useEnds},
		feature{name: "runs of a schedule", since: 7, fill: fillRuns, read: readRuns, use: useRuns},
	)
}

// longKey is shortened when its task ends.
var longKey = strings.Repeat("customer/", 20)

func fillKept(d *dataset) {
	q := queue(d, "kept", wq.Config{KeepPayloads: true})
	must(q.Submit(d.ctx, "order 4711", wq.OrderKey("order/4711"), wq.Unique(longKey, 0)))
	must(q.Submit(d.ctx, "order 4712", wq.Unique("order/4712", time.Second)))
	finishTasks(d, q, "order 4711", "order 4712")
	for len(collect(q.List(d.ctx, wq.Filter{Key: "order/4712"}))) > 0 { // until its window has passed
		time.Sleep(100 * time.Millisecond)
	}
}

func readKept(d *dataset) {
	q, done := queue(d, "kept", wq.Config{KeepPayloads: true}), []string{"done"}
	for what, f := range map[string]wq.Filter{
		"order key":  {States: done, OrderKey: "order/4711"},
		"unique key": {States: done, Key: longKey},
		"payload":    {PayloadContains: "4711"},
	} {
		found := collect(q.List(d.ctx, f))
		expectEqual("tasks found by "+what, len(found), 1)
		d.unchanged("task found by "+what, found[0])

		var payload string
		check(found[0].Payload(&payload))
		expectEqual("kept payload", payload, "order 4711")
	}

	windowed := wq.Filter{States: done, Key: "order/4712"}
	expectEqual("tasks found after their window", len(collect(q.List(d.ctx, windowed))), 0)
	windowed.PastWindow = true
	expectEqual("tasks found with PastWindow", len(collect(q.List(d.ctx, windowed))), 1)
}

// useKept shows that the kept keys hold up no task.
func useKept(d *dataset) {
	q := queue(d, "kept", wq.Config{KeepPayloads: true})
	must(q.Submit(d.ctx, "again", wq.OrderKey("order/4711"), wq.Unique(longKey, 0)))
	finishTasks(d, q, "again")
}

// endTask runs a task whose order key is the label, and ends it with the outcome.
func endTask(d *dataset, q *wq.Queue[string], label string, outcome error) {
	must(q.Submit(d.ctx, label, wq.OrderKey(label)))
	r := must(q.Reserve(d.ctx, late))
	if outcome == nil {
		check(r.Ack(d.ctx))
	} else {
		check(r.Nack(d.ctx, outcome))
	}
}

// fillEnds notes a cursor. After it come a purged end, and ends that alternate between the finished and the dead tasks.
func fillEnds(d *dataset) {
	q, hopeless := queue(d, "ends", wq.Config{}), wq.Dead(errors.New("hopeless"))
	endTask(d, q, "read", nil)
	d.note("cursor", must(firstPair(q.Ends(d.ctx, ""))).Cursor)

	endTask(d, q, "purged", hopeless)
	expectEqual("purged", must(q.Purge(d.ctx, wq.Filter{States: []string{"dead"}})), 1)
	endTask(d, q, "done", nil)
	endTask(d, q, "dead", hopeless)
	endTask(d, q, "discarded", wq.Discard(errors.New("pointless")))
}

func useEnds(d *dataset) {
	q := queue(d, "ends", wq.Config{})
	endTask(d, q, "new", nil)

	var labels []string
	var gaps []int
	for end, err := range q.Ends(d.ctx, noted[string](d, "cursor")) {
		if errors.Is(err, wq.ErrGap) {
			gaps = append(gaps, end.Missed)
			continue
		}
		labels = append(labels, must(end, err).Task.OrderKey)
		if end.Task.OrderKey == "new" {
			break
		}
	}

	expectEqual("ends after the cursor", labels, []string{"done", "dead", "discarded", "new"})
	if d.restored {
		expectEqual("gaps", gaps, []int{-1})
	} else {
		expectEqual("gaps", gaps, []int{1})
	}
}

// fillRuns stores a run whose task is forgotten, one whose task is ready, and a skipped one.
func fillRuns(d *dataset) {
	q := queue(d, "runs", wq.Config{})
	payload := func(time.Time) string { return "report" }
	check(q.Cron(d.ctx, "report", ticks{time.Now().Add(late)}, payload, wq.RunOnce, wq.Unique("report", 0)))

	must(q.RunCron(d.ctx, "report"))
	check(must(q.Reserve(d.ctx, late)).Nack(d.ctx, wq.ErrDead))
	expectEqual("purged", must(q.Purge(d.ctx, wq.Filter{States: []string{"dead"}})), 1)

	must(q.RunCron(d.ctx, "report"))
	expectError("a run beside another", errorOf(q.RunCron(d.ctx, "report")), wq.ErrDuplicate)
}

// expectRuns checks the states of the schedule's runs, and returns the runs without the row of a restore.
func expectRuns(d *dataset, states ...string) []wq.CronRun {
	runs := must(queue(d, "runs", wq.Config{}).CronRuns(d.ctx, "report"))
	var got []string
	for _, r := range runs {
		got = append(got, r.State)
	}

	want := states
	if d.restored {
		want = append(want, "restored")
	}
	expectEqual("states of the runs", got, want)
	return runs[:len(states)]
}

func readRuns(d *dataset) { d.unchanged("runs", expectRuns(d, "dead", "ready", "skipped")) }

// useRuns shows that a stored run still gets the last state of its task.
func useRuns(d *dataset) {
	q := queue(d, "runs", wq.Config{})
	finishTasks(d, q, "report")
	expectEqual("purged", must(q.Purge(d.ctx, wq.Filter{States: []string{"done"}})), 1)
	expectRuns(d, "dead", "done", "skipped")
}

// firstPair returns the first pair of a sequence, or zero values if it has none.
func firstPair[T any](seq iter.Seq2[T, error]) (v T, err error) {
	for v, err = range seq {
		break
	}
	return v, err
}
