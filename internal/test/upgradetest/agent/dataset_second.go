//go:build upgrade && !release1

package main

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/node"
	wq "github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func init() {
	features = append(features,
		feature{name: "schedule", since: 2, fill: fillSchedule, use: useSchedule},
		feature{name: "tenants", since: 2, fill: fillTenants, read: readTenants, use: useTenants},
		feature{name: "limits", since: 2, fill: fillLimits, read: readLimits},
		feature{name: "deleted names", since: 2, fill: fillDeleted, use: useDeleted},
		feature{name: "sagas", since: 2, fill: fillSagas, read: readSagas, use: useSagas},
		feature{name: "two-phase commit", since: 2, fill: fillDecision, use: useDecision},
	)
}

// background runs fn until stop is called.
func background(d *dataset, fn func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(d.ctx)
	ended := make(chan error, 1)
	go func() { ended <- fn(ctx) }()
	return func() { cancel(); check(<-ended) }
}

// everySecond runs a schedule up to the present, and returns the ticks of all its tasks.
func everySecond(d *dataset) (ticks []int64) {
	q, now := must(wq.Open[int64](d.Node, d.name("seconds"), wq.Config{})), time.Now()
	check(q.Cron(d.ctx, "report", wq.Every(time.Second), time.Time.Unix, wq.RunAll))
	eventually("a tick", func() bool {
		s := must(q.Stats(d.ctx))
		return s.Ready > 0 && s.Schedules[0].Last.After(now)
	})
	for _, t := range collect(q.List(d.ctx, wq.Filter{})) {
		var tick int64
		check(t.Payload(&tick))
		ticks = append(ticks, tick)
	}
	return ticks
}

func fillSchedule(d *dataset) { d.note("first tick", everySecond(d)[0]) }

// useSchedule continues from the stored position. It must repeat no tick, and must run the missed ones.
func useSchedule(d *dataset) {
	ticks := everySecond(d)
	for i, tick := range ticks {
		expectEqual("tick", tick, noted[int64](d, "first tick")+int64(i))
	}
	expect(len(ticks) > 1, "the schedule has not continued")
}

// fillTenants stores tasks of two tenants, a debounced task, and a task with progress and failures.
func fillTenants(d *dataset) {
	q := queue(d, "tenants", wq.Config{ConcurrencyPerKey: 2, DeadRetention: 30 * 24 * time.Hour})
	must(q.Submit(d.ctx, "failed once"))
	t := must(q.Reserve(d.ctx, late))
	t.SetProgress(wq.TaskProgress{Done: 3, Total: 10, Note: "thumbnails"})
	check(t.Nack(d.ctx, wq.RetryAfter(late, errors.New("upstream is down"))))
	d.note("failed once", t.ID)
	for _, tenant := range []string{"big", "big", "big", "small"} {
		must(q.Submit(d.ctx, tenant, wq.FairKey(tenant)))
	}
	d.note("debounced", must(q.Submit(d.ctx, "debounced", wq.UniqueUntilStarted("index"), wq.Delay(late), wq.ExpireAfter(late))))
}

func readTenants(d *dataset) {
	q := queue(d, "tenants", wq.Config{})
	d.unchanged("tenants' tasks", collect(q.List(d.ctx, wq.Filter{})))
	d.unchanged("tenants' settings", must(q.Stats(d.ctx)).Settings)
	expectEqual("failures", len(must(q.Info(d.ctx, noted[wq.TaskID](d, "failed once"))).Failures), 1)
}

func useTenants(d *dataset) {
	term := must(d.Status(d.ctx)).Term
	q := queue(d, "tenants", wq.Config{})
	id, err := q.Submit(d.ctx, "twin", wq.UniqueUntilStarted("index"))
	expectError("a debounced key", err, wq.ErrDuplicate)
	expectEqual("task of the debounced key", id, noted[wq.TaskID](d, "debounced"))
	var order []string
	for range 4 {
		t := must(q.Reserve(d.ctx, late))
		order = append(order, t.Payload)
		check(t.Ack(d.ctx))
	}
	// Each change of leader can lose an assignment, and with it a turn; see workqueue.FairKey.
	elections := int(must(d.Status(d.ctx)).Term - term)
	expect(slices.Index(order, "small") <= 1+elections, "the small tenant lost its turn: %v", order)
	check(q.RunNow(d.ctx, noted[wq.TaskID](d, "failed once")))
	t := must(q.Reserve(d.ctx, late))
	expectEqual("attempt of the task that failed once", t.Attempt, 2)
	check(t.Ack(d.ctx))
}

func fillLimits(d *dataset) { check(d.Admin().SetLimit(d.ctx, node.LimitKeys, 1_234_567)) }

func readLimits(d *dataset) {
	limits := must(d.Admin().Limits(d.ctx))
	i := slices.IndexFunc(limits, func(l node.LimitUsage) bool { return l.Name == node.LimitKeys })
	expectEqual("limit on keys", limits[i].Max, 1_234_567)
}

// fillDeleted stores names that were deleted. Their task IDs must not be reused.
func fillDeleted(d *dataset) {
	q := queue(d, "deleted", wq.Config{})
	d.note("deleted task", must(q.Submit(d.ctx, "deleted")))
	check(q.Delete(d.ctx, wq.DeleteOptions{Force: true}))
	c := d.Counter(d.name("deleted"))
	must(c.Add(d.ctx, 5))
	check(c.Delete(d.ctx))
}

func useDeleted(d *dataset) {
	q := queue(d, "deleted", wq.Config{})
	id := must(q.Submit(d.ctx, "fresh"))
	expect(id != noted[wq.TaskID](d, "deleted task"), "task id %s was reused", id)
	expectEqual("tasks of a deleted queue", len(collect(q.List(d.ctx, wq.Filter{}))), 1)
	expectEqual("value of a deleted counter", must(d.Counter(d.name("deleted")).Get(d.ctx)), 0)
}

// trip is the state of a saga's run. Its label decides what happens in the second step.
type trip struct {
	Label string
	Calls []string
}

// work runs a saga of two steps on this node until stop is called. second, if set, replaces that step's Do and Undo.
func work(d *dataset, second func(context.Context, saga.Call, *trip) error) (s *saga.Saga[trip], stop func()) {
	step := func(name string, instead func(context.Context, saga.Call, *trip) error) saga.Step[trip] {
		call := func(ctx context.Context, c saga.Call, t *trip) error {
			t.Calls = append(t.Calls, map[bool]string{false: "do ", true: "undo "}[c.Undo]+name)
			if instead != nil {
				return instead(ctx, c, t)
			}
			return nil
		}
		return saga.Step[trip]{Name: name, Do: call, Undo: call}
	}
	s = must(saga.Open(d.Node, d.name("trips"), saga.Config{}, step("flight", nil), step("hotel", second)))
	return s, background(d, func(ctx context.Context) error { return s.Handle(ctx, wq.Workers{N: 4, Drain: time.Millisecond}) })
}

var labels = []string{"done", "undone", "stuck", "halfway", "not begun"}

// fillSagas stores a run in every lasting state.
func fillSagas(d *dataset) {
	var halfway atomic.Bool
	s, stop := work(d, func(ctx context.Context, c saga.Call, t *trip) error {
		switch {
		case t.Label == "halfway":
			halfway.Store(true)
			<-ctx.Done()
			return ctx.Err()
		case t.Label == "stuck", t.Label == "undone" && !c.Undo:
			return saga.Fail(errors.New("no room"))
		}
		return nil
	})
	for _, label := range labels[:4] {
		check(s.Start(d.ctx, label, trip{Label: label}))
	}
	for _, label := range labels[:3] {
		expectEqual("status", must(s.Wait(d.ctx, label)).Status.String(), label)
	}
	eventually("the second step", halfway.Load)
	stop()
	check(s.Start(d.ctx, "not begun", trip{Label: "not begun"}))
}

func readSagas(d *dataset) {
	for _, label := range labels {
		run := must(saga.Inspect(d.Node).Run(d.ctx, d.name("trips"), label))
		d.unchanged("run "+label, run)
		d.unchanged("state of run "+label, run.State)
	}
}

func useSagas(d *dataset) {
	s, stop := work(d, nil)
	defer stop()
	check(s.Start(d.ctx, "done", trip{Label: "done"})) // does nothing
	check(s.Redrive(d.ctx, "stuck"))
	forward, back := []string{"do flight", "do hotel"}, []string{"do flight", "undo hotel", "undo flight"}
	for label, calls := range map[string][]string{"done": forward, "halfway": forward, "not begun": forward, "undone": back, "stuck": back} {
		expectEqual("calls of run "+label, must(s.Wait(d.ctx, label)).State.Calls, calls)
	}
}

// database is a participant with one prepared branch.
type database struct {
	branch  twophase.ID
	down    bool
	outcome atomic.Value
}

func (db *database) Commit(context.Context, twophase.ID) error   { return db.finish("commit") }
func (db *database) Rollback(context.Context, twophase.ID) error { return db.finish("rollback") }

func (db *database) finish(outcome string) error {
	if db.down {
		return errors.New("the database is down")
	}
	db.outcome.CompareAndSwap(nil, outcome)
	return nil
}

func (db *database) Prepared(context.Context) ([]twophase.ID, error) {
	if db.outcome.Load() != nil {
		return nil, nil
	}
	return []twophase.ID{db.branch}, nil
}

func coordinator(d *dataset, db *database) *twophase.Coordinator {
	return must(twophase.Open(d.Node, d.name("shop"), map[string]twophase.Participant{"orders": db}, twophase.Config{Timeout: patience}))
}

// fillDecision stores a committed transaction with a branch that is still prepared.
func fillDecision(d *dataset) {
	err := coordinator(d, &database{down: true}).Do(d.ctx, func(ctx context.Context, tx *twophase.Tx) error {
		return tx.Prepare(ctx, "orders", func(_ context.Context, id twophase.ID) error { d.note("branch", id); return nil })
	})
	expectError("a commit beside a database that is down", err, twophase.ErrPending)
}

func useDecision(d *dataset) {
	db := &database{branch: noted[twophase.ID](d, "branch")}
	c := coordinator(d, db)
	if d.restored {
		expectEqual("decided transactions", len(must(twophase.Inspect(d.ctx, d.Node, d.name("shop"))).Decided), 1)
		return
	}
	defer background(d, c.Run)()
	eventually("recovery", func() bool { return db.outcome.Load() != nil })
	expectEqual[any]("outcome of the branch", db.outcome.Load(), "commit")
}
