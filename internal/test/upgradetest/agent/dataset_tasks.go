//go:build upgrade

package main

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	wq "github.com/clatter-go/clatter/workqueue"
)

func queue(d *dataset, name string, cfg wq.Config) *wq.Queue[string] {
	return must(wq.Open[string](d.Node, d.name(name), cfg))
}

// fillTasks stores a task in every lasting state. The payload of each describes it.
func fillTasks(d *dataset) {
	q := queue(d, "tasks", wq.Config{})
	ids := map[string]wq.TaskID{}
	submit := func(label string, opts ...wq.TaskOption) wq.TaskID {
		ids[label] = must(q.Submit(d.ctx, label, opts...))
		return ids[label]
	}
	begin := func(label string, opts ...wq.TaskOption) *wq.Reservation[string] {
		submit(label, opts...)
		return must(q.Reserve(d.ctx, late))
	}
	done := begin("done", wq.Unique("recent", late))
	check(done.SetResult(anOrder))
	check(done.Ack(d.ctx))
	check(begin("dead").Nack(d.ctx, wq.Dead(errors.New("hopeless"))))
	check(begin("discarded").Nack(d.ctx, wq.Discard(errors.New("pointless"))))
	check(begin("retry").Nack(d.ctx, wq.RetryAfter(late, errors.New("not now"))))
	halfway := begin("halfway", wq.Priority(1))
	check(halfway.Checkpoint(anOrder))
	check(halfway.Nack(d.ctx, wq.RetryAfter(time.Millisecond, errors.New("cut off"))))
	eventually("the retry", func() bool { return must(q.Stats(d.ctx)).Ready == 1 })

	check(q.Cancel(d.ctx, submit("cancelled"), "not wanted"))
	submit("after delayed", wq.After(submit("delayed", wq.Delay(late))))
	submit("elsewhere", wq.Affinity(map[string]string{"zone": "moon"}, true))
	// Dependent tasks have the highest priority, so a lost dependency changes the order.
	submit("child", wq.Priority(9), wq.After(submit("parent", wq.Priority(2))))
	submit("first of key", wq.Priority(3), wq.OrderKey("key"))
	submit("second of key", wq.Priority(9), wq.OrderKey("key"))
	submit("unique", wq.Priority(4), wq.Unique("only", 0))
	submit("named", wq.Priority(5), wq.OnceKey(d.name("submit")))
	submit("own rules", wq.Priority(6), wq.MaxAttempts(2), wq.Timeout(late), wq.Deadline(time.Now().Add(late)))
	must(d.KV(d.name("")).Txn(d.ctx, func(tx *kv.Tx) error { return errorOf(q.Submit(d.ctx, "in a transaction", wq.InTx(tx))) }))
	d.note("tasks", ids)
}

func readTasks(d *dataset) {
	q := queue(d, "tasks", wq.Config{})
	tasks := collect(q.List(d.ctx, wq.Filter{}))
	for i, t := range tasks {
		if t.State == "waiting" && t.OrderKey == "key" { // before cluster version 10, it is listed as ready
			tasks[i].State = "ready"
		}
	}
	d.unchanged("list", tasks)
	expectEqual("tasks", len(tasks), 17)
	for _, t := range tasks {
		if slices.Contains([]string{"done", "dead", "discarded", "cancelled"}, t.State) {
			d.unchanged("result of "+string(t.ID), must(q.Wait(d.ctx, t.ID)))
			continue
		}
		var label string
		check(t.Payload(&label))
		d.unchanged("payload of "+string(t.ID), label)
	}
	stats := must(q.Stats(d.ctx))
	stats.Oldest, stats.Nodes = 0, nil // these are not stored
	// From build level 9 on, the tasks behind an order key count as waiting instead of ready.
	stats.Ready, stats.Waiting = stats.Ready+stats.Waiting, 0
	d.unchanged("stats", stats)
}

func useTasks(d *dataset) {
	q, ids := queue(d, "tasks", wq.Config{}), noted[map[string]wq.TaskID](d, "tasks")
	var result, checkpoint order
	check(must(q.Wait(d.ctx, ids["done"])).Into(&result))
	expectEqual("result", result, anOrder)
	for key, label := range map[string]string{"only": "unique", "recent": "done"} {
		id, err := q.Submit(d.ctx, "twin", wq.Unique(key, 0))
		expectError("unique key "+key, err, wq.ErrDuplicate)
		expectEqual("task of unique key "+key, id, ids[label])
	}
	expectEqual("result of a repeated submit", must(q.Submit(d.ctx, "named", wq.Priority(5), wq.OnceKey(d.name("submit")))), ids["named"])

	for _, label := range []string{"own rules", "named", "unique", "first of key", "second of key", "parent", "child", "halfway", "in a transaction"} {
		t := must(q.Reserve(d.ctx, late))
		expectEqual("next task", t.Payload, label)
		expectEqual("whether "+label+" has a checkpoint", must(t.Resume(&checkpoint)), label == "halfway")
		check(t.Ack(d.ctx))
	}
	expectEqual("checkpoint", checkpoint, anOrder)
	expectEqual("redriven", must(q.Redrive(d.ctx, wq.Filter{IDs: []wq.TaskID{ids["dead"]}})), 1)
	t := must(q.Reserve(d.ctx, late))
	expectEqual("redriven task", t.Payload, "dead")
	check(t.Ack(d.ctx))
	fresh := must(q.Submit(d.ctx, "fresh"))
	expect(!slices.Contains(slices.Collect(maps.Values(ids)), fresh), "task id %s was reused", fresh)
}

// fillTimers stores timers that fire soon. No read shows them, so useTimers waits for their effects.
func fillTimers(d *dataset) {
	must(d.KV(d.name("")).Put(d.ctx, "brief", nil, kv.TTL(soon)))
	q := queue(d, "timers", wq.Config{})
	must(q.Submit(d.ctx, "running"))
	must(q.Reserve(d.ctx, soon))
	must(q.Submit(d.ctx, "retry"))
	check(must(q.Reserve(d.ctx, late)).Nack(d.ctx, wq.RetryAfter(soon, errors.New("not yet"))))
	must(q.Submit(d.ctx, "delayed", wq.Delay(soon)))
	d.note("overdue", must(q.Submit(d.ctx, "overdue", wq.Deadline(time.Now().Add(soon)), wq.Affinity(map[string]string{"zone": "moon"}, true))))
}

func useTimers(d *dataset) {
	awaitDeletion(d, d.KV(d.name("")), "brief")
	q := queue(d, "timers", wq.Config{})
	expectEqual("task beyond its deadline", must(q.Wait(d.ctx, noted[wq.TaskID](d, "overdue"))).State, "dead")
	var labels []string
	for range 3 {
		t := must(q.Reserve(d.ctx, late))
		labels = append(labels, t.Payload)
		check(t.Ack(d.ctx))
	}
	slices.Sort(labels)
	expectEqual("tasks that came due", labels, []string{"delayed", "retry", "running"})
}

// fillPaused stores a paused queue that has reached its MaxReady.
func fillPaused(d *dataset) {
	q := queue(d, "paused", wq.Config{MaxReady: 1})
	check(q.Pause(d.ctx))
	must(q.Submit(d.ctx, "held back"))
}

func usePaused(d *dataset) {
	q := queue(d, "paused", wq.Config{})
	expectEqual("paused", must(q.Stats(d.ctx)).Paused, true)
	expectError("a task beyond MaxReady", errorOf(q.Submit(d.ctx, "too many")), wq.ErrFull)
	check(q.Resume(d.ctx))
	t := must(q.Reserve(d.ctx, late))
	expectEqual("task", t.Payload, "held back")
	check(t.Ack(d.ctx))
}

// ticks is a schedule with these ticks, and then one a day after the first. In earlier years it ticks every hour.
// Nodes compare schedules by a sample of those years, and a schedule that has changed gives up its missed ticks.
type ticks []time.Time

func (s ticks) String() string { return "a few times" }

func (s ticks) Next(after time.Time) time.Time {
	if after.Before(s[0].AddDate(-1, 0, 0)) {
		return after.Truncate(time.Hour).Add(time.Hour)
	}
	for _, t := range append(slices.Clone(s), s[0].Add(24*time.Hour)) {
		if t.After(after) {
			return t
		}
	}
	return time.Time{}
}

// tick runs a schedule to the last of its ticks, and returns the payloads of the queue's tasks.
func tick(d *dataset, s ticks) (payloads []string) {
	q := queue(d, "cron", wq.Config{})
	check(q.Cron(d.ctx, "report", s, func(t time.Time) string { return t.Sub(s[0]).String() }, wq.RunAll))
	eventually("the last tick", func() bool { return !must(q.Stats(d.ctx)).Schedules[0].Last.Before(s[len(s)-1]) })
	for _, t := range collect(q.List(d.ctx, wq.Filter{})) {
		var payload string
		check(t.Payload(&payload))
		payloads = append(payloads, payload)
	}
	return payloads
}

func fillCron(d *dataset) {
	first := time.Now().Add(time.Second)
	d.note("tick", first)
	d.note("ticked", tick(d, ticks{first})) // empty if the registration took over a second
}

func readCron(d *dataset) {
	d.unchanged("schedules", must(queue(d, "cron", wq.Config{}).Stats(d.ctx)).Schedules)
}

// useCron continues from the stored position. It must not repeat the last tick, and must run the missed one.
func useCron(d *dataset) {
	first := noted[time.Time](d, "tick")
	missed := must(queue(d, "cron", wq.Config{}).Stats(d.ctx)).Schedules[0].Last.Add(time.Millisecond)
	expectEqual("tasks", tick(d, ticks{first, missed}), append(noted[[]string](d, "ticked"), missed.Sub(first).String()))
}
