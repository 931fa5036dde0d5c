//go:build upgrade && !release1 && !release2

package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/node/service"
	wq "github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/outbox"
	"github.com/clatter-go/clatter/workqueue/saga"
	"github.com/clatter-go/clatter/workqueue/shard"
)

func init() {
	features = append(features,
		feature{name: "task groups", since: 3, fill: fillGroup, read: readGroup, use: useGroup},
		feature{name: "debounce", since: 3, fill: fillDebounced, read: readDebounced, use: useDebounced},
		feature{name: "overrides", since: 3, fill: fillOverrides, read: readOverrides, use: useOverrides},
		feature{name: "paused schedule", since: 3, fill: fillPausedSchedule, use: usePausedSchedule},
		feature{name: "signals", since: 3, fill: fillSignals, read: readSignals, use: useSignals},
		feature{name: "shards", since: 3, fill: fillShards, read: readShards, use: useShards},
		feature{name: "retained lock", since: 3, fill: fillRetained, read: readRetained, use: useRetained},
		feature{name: "outbox", since: 3, fill: fillOutbox, use: useOutbox},
		feature{name: "drained service", since: 3, fill: fillDrained, use: useDrained},
		feature{name: "API requests", since: 3, fill: sendRequests, use: useRequests},
	)
	calls["retain"] = (*load).retain
}

// finishTasks finishes the next tasks of q, which must have these payloads.
func finishTasks(d *dataset, q *wq.Queue[string], payloads ...string) {
	for _, payload := range payloads {
		t := must(q.Reserve(d.ctx, late))
		expectEqual("next task", t.Payload, payload)
		check(t.Ack(d.ctx))
	}
}

// fillGroup stores an open group, whose members in another queue are done, dead, cancelled and pending.
func fillGroup(d *dataset) {
	q, g := queue(d, "members", wq.Config{}), must(queue(d, "final", wq.Config{}).OpenGroup(d.ctx, "final"))
	d.note("group", g)
	must(q.Submit(d.ctx, "done", wq.InGroup(g)))
	finishTasks(d, q, "done")
	must(q.Submit(d.ctx, "dead", wq.InGroup(g)))
	check(must(q.Reserve(d.ctx, late)).Nack(d.ctx, wq.Dead(errors.New("hopeless"))))
	check(q.Cancel(d.ctx, must(q.Submit(d.ctx, "cancelled", wq.InGroup(g))), "not wanted"))
	must(q.Submit(d.ctx, "pending", wq.InGroup(g)))
}

func readGroup(d *dataset) {
	d.unchanged("counts of the group", must(queue(d, "final", wq.Config{}).GroupInfo(d.ctx, noted[wq.Group](d, "group").ID)))
	d.unchanged("members", collect(queue(d, "members", wq.Config{}).List(d.ctx, wq.Filter{})))
}

func useGroup(d *dataset) {
	q, final, g := queue(d, "members", wq.Config{}), queue(d, "final", wq.Config{}), noted[wq.Group](d, "group")
	must(q.Submit(d.ctx, "added", wq.InGroup(g)))
	check(final.CloseGroup(d.ctx, g.ID))
	finishTasks(d, q, "pending")
	expectEqual("final tasks that wait for the last member", must(final.Stats(d.ctx)).Groups, 1)
	finishTasks(d, q, "added")
	expectEqual("members that succeeded", must(final.GroupInfo(d.ctx, g.ID)).Succeeded, 3)
	finishTasks(d, final, "final")
}

func debounce(d *dataset, payload string) wq.TaskID {
	return must(queue(d, "debounce", wq.Config{}).Submit(d.ctx, payload, wq.Debounce("key", late), wq.MaxDelay(late)))
}

func fillDebounced(d *dataset) {
	d.note("debounced task", debounce(d, "first"))
	debounce(d, "second")
}

func readDebounced(d *dataset) {
	d.unchanged("debounced tasks", collect(queue(d, "debounce", wq.Config{}).List(d.ctx, wq.Filter{})))
}

func useDebounced(d *dataset) {
	q, id := queue(d, "debounce", wq.Config{}), debounce(d, "third")
	expectEqual("debounced task", id, noted[wq.TaskID](d, "debounced task"))
	readDebounced(d) // MaxDelay still counts from the first submit
	check(q.RunNow(d.ctx, id))
	finishTasks(d, q, "third")
}

var overrides = wq.Overrides{Concurrency: 2, ConcurrencyPerKey: wq.Unlimited, Rate: wq.Rate{Starts: 100, Per: time.Minute, Burst: 7}}

// overridden submits a task, by which this process declares its own settings.
func overridden(d *dataset) *wq.Queue[string] {
	q := queue(d, "overridden", wq.Config{Concurrency: 9, ConcurrencyPerKey: 3})
	must(q.Submit(d.ctx, "any"))
	return q
}

func fillOverrides(d *dataset) { check(overridden(d).Override(d.ctx, overrides)) }

func readOverrides(d *dataset) {
	s := must(overridden(d).Stats(d.ctx))
	expectEqual("overrides", s.Overrides, overrides)
	d.unchanged("overridden settings", s.Settings)
}

func useOverrides(d *dataset) {
	q := overridden(d)
	check(q.ResetOverrides(d.ctx))
	expectEqual("concurrency without overrides", must(q.Stats(d.ctx)).Settings.Concurrency, 9)
}

func hourly(d *dataset) *wq.Queue[string] {
	q := queue(d, "hourly", wq.Config{})
	check(q.Cron(d.ctx, "digest", wq.Every(late), func(time.Time) string { return "tick" }, wq.RunOnce))
	return q
}

func fillPausedSchedule(d *dataset) { check(hourly(d).PauseCron(d.ctx, "digest")) }

func usePausedSchedule(d *dataset) {
	q := hourly(d)
	expectEqual("paused after a new registration", must(q.Crons(d.ctx))[0].Paused, true)
	check(q.ResumeCron(d.ctx, "digest"))
	expectEqual("paused after ResumeCron", must(q.Crons(d.ctx))[0].Paused, false)
}

// refunds is a saga whose state gathers the keys and signals of its calls.
func refunds(d *dataset, name string) *saga.Saga[string] {
	do := func(_ context.Context, c saga.Call, s *string) error { *s += " " + c.Key + "=" + c.Signal; return nil }
	return must(saga.Open(d.Node, d.name(name), saga.Config{},
		saga.Step[string]{Name: "approve", Signal: saga.SignalRequired, Delay: late, Do: do},
		saga.Step[string]{Name: "confirm", Signal: saga.SignalOptional, Delay: late, Do: do},
		saga.Step[string]{Name: "pay", Do: do, Final: true}))
}

func handle(d *dataset, s *saga.Saga[string]) (stop func()) {
	return background(d, func(ctx context.Context) error { return s.Handle(ctx, wq.Workers{N: 1}) })
}

// fillSignals stores a run with a deadline that waits for one signal, and has received the next one early.
func fillSignals(d *dataset) {
	s := refunds(d, "refunds")
	defer handle(d, s)()
	check(s.StartWith(d.ctx, "run", "", saga.Deadline(time.Now().Add(2*late))))
	check(s.Signal(d.ctx, "run", "confirm", "early"))
	eventually("the wait", func() bool { return !waiting(d).WaitsUntil.IsZero() })
}

func waiting(d *dataset) saga.RunInfo {
	return must(saga.Inspect(d.Node).Run(d.ctx, d.name("refunds"), "run"))
}

func readSignals(d *dataset) { d.unchanged("waiting run", waiting(d)) }

func useSignals(d *dataset) {
	s := refunds(d, "refunds")
	defer handle(d, s)()
	check(s.Signal(d.ctx, "run", "approve", "yes"))
	expectEqual("calls", must(s.Wait(d.ctx, "run")).State, fmt.Sprintf(" %s/approve=yes %[1]s/confirm=early %[1]s/pay=", d.prefix+"%2Frefunds/run"))
}

// shards opens a numbered and a named group.
func shards(d *dataset, do func(name string, g *shard.Group)) {
	configs := map[string]shard.Config{"numbered": {Count: 3}, "named": {Named: true}}
	concurrently([]string{"numbered", "named"}, func(name string) {
		g := must(shard.Open(d.Node, d.name(name), configs[name]))
		defer g.Close()
		do(name, g)
	})
}

// own runs g until stop is called, and returns its shard "1".
func own(d *dataset, g *shard.Group) (s *shard.Shard, stop func()) {
	var owned sync.Map
	stop = background(d, func(ctx context.Context) error {
		return g.Run(ctx, func(ctx context.Context, s *shard.Shard) error { owned.Store(s.Name(), s); <-ctx.Done(); return nil })
	})
	eventually("a shard", func() bool { v, _ := owned.Load("1"); s, _ = v.(*shard.Shard); return s != nil })
	return s, stop
}

func fillShards(d *dataset) {
	shards(d, func(name string, g *shard.Group) {
		if name == "named" {
			check(g.Add(d.ctx, "1", "2"))
		}
		s, stop := own(d, g)
		defer stop()
		check(g.Define(d.ctx, shard.Definition{Name: "2", Weight: 4, Labels: map[string]string{"zone": "moon"}}))
		check(g.Pin(d.ctx, "1", d.Name()))
		check(s.Checkpoint(d.ctx, []byte("cursor")))
		d.note("token of a shard, "+name, s.Token())
	})
}

func readShards(d *dataset) {
	shards(d, func(name string, g *shard.Group) {
		for _, s := range must(g.Status(d.ctx)).Shards {
			d.unchanged("shard "+s.Name+", "+name, []any{s.Pin, s.Weight, s.Labels})
		}
		d.unchanged("count of shards, "+name, must(g.Status(d.ctx)).Count)
		var of string // a checkpoint is valid only while the same keys map to its shard
		for key := range 40 {
			of += g.Of(fmt.Sprint(key))
		}
		d.unchanged("shards of keys, "+name, of)
	})
}

func useShards(d *dataset) {
	shards(d, func(name string, g *shard.Group) {
		s, stop := own(d, g)
		defer stop()
		expectEqual("checkpoint", string(must(s.LastCheckpoint(d.ctx))), "cursor")
		expect(s.Token() > noted[lock.Token](d, "token of a shard, "+name), "token %d was reused", s.Token())
	})
}

// fillRetained stores a retained lock in a suspended session, where it outlasts the node.
func fillRetained(d *dataset) {
	s := must(d.Session(d.ctx, late))
	d.note("retained token", must(d.Mutex(d.name("retained")).Lock(d.ctx, lock.WithSession(s), lock.Retain(time.Minute))).Token())
	d.note("retaining session", s.ID())
	d.note("retaining secret", s.Secret())
	check(s.Suspend(d.ctx))
}

func readRetained(d *dataset) {
	if holders := must(d.Mutex(d.name("retained")).Info(d.ctx)).Holders; !d.restored {
		expect(len(holders) == 1 && holders[0].Retained, "holders of a retained lock: %+v", holders)
		d.unchanged("retaining holders", holders)
	}
}

func useRetained(d *dataset) {
	if d.keepsLeases() {
		takeKeptLock(d, "retained", noted[lock.Token](d, "retained token"))
	}
	if !d.restored {
		s := must(d.Resume(d.ctx, noted[session.ID](d, "retaining session"), noted[[]byte](d, "retaining secret")))
		check(s.Close(d.ctx))
	}
	h := must(d.Mutex(d.name("retained")).Lock(d.ctx))
	expect(h.Token() > noted[lock.Token](d, "retained token"), "token %d was reused", h.Token())
	check(h.Unlock(d.ctx))
}

// retain makes nodes recall an idle lock from one another. The fence refuses a node that reuses a recalled lock.
func (l *load) retain(ctx context.Context, _ string) (string, error) {
	return "", l.n.Mutex("retain").Do(ctx, func(ctx context.Context, h *lock.Hold) error {
		return l.n.Fence().Admit(ctx, "retain", h.Token())
	}, lock.Retain(time.Minute))
}

// withOutbox keeps its SQLite database among the notes, so that each restored cluster has its own copy.
func withOutbox(d *dataset, do func(*sql.DB, *outbox.Outbox)) {
	dir := must(os.MkdirTemp(filepath.Dir(d.path), "outbox"))
	file := filepath.Join(dir, "db")
	if !d.filling {
		check(os.WriteFile(file, noted[[]byte](d, "database"), 0o600))
	}
	db := must(sql.Open("sqlite3", file)) // see ../testdata/sqlite.go
	db.SetMaxOpenConns(1)
	box := must(outbox.Open(d.ctx, d.Node, db, d.name("outbox"), outbox.Config{Keep: late}))
	do(db, box)
	box.Close()
	check(db.Close())
	d.note("database", must(os.ReadFile(file)))
}

func relay(d *dataset, box *outbox.Outbox) {
	defer background(d, box.Run)()
	check(box.Flush(d.ctx))
}

// fillOutbox stores a row that is relayed and kept, and rows of a task and a saga that wait.
func fillOutbox(d *dataset) {
	q := queue(d, "outbox", wq.Config{})
	withOutbox(d, func(db *sql.DB, box *outbox.Outbox) {
		tx := must(db.Begin())
		check(outbox.Submit(d.ctx, box, tx, q, "relayed"))
		check(tx.Commit())
		relay(d, box)
		tx = must(db.Begin())
		check(outbox.Submit(d.ctx, box, tx, q, "waiting", wq.Priority(5), wq.OrderKey("order"), wq.FairKey("tenant"), wq.MaxAttempts(3)))
		check(outbox.Start(d.ctx, box, tx, refunds(d, "relayed"), "run", "from a row"))
		check(tx.Commit())
	})
}

func useOutbox(d *dataset) {
	withOutbox(d, func(_ *sql.DB, box *outbox.Outbox) { relay(d, box) })
	q := queue(d, "outbox", wq.Config{})
	tasks := collect(q.List(d.ctx, wq.Filter{}))
	expectEqual("tasks of two rows", len(tasks), 2)
	t := must(q.Info(d.ctx, tasks[1].ID))
	expectEqual("options of a row", []any{t.Priority, t.OrderKey, t.FairKey, t.MaxAttempts}, []any{5, "order", "tenant", 3})
	finishTasks(d, q, "waiting", "relayed")
	expectEqual("state of a row's run", must(refunds(d, "relayed").Get(d.ctx, "run")).State, "from a row")
}

const instance = "127.0.0.1:5432" // it has no checks, so it is never dialed

func registered(d *dataset, do func(*service.Catalog)) {
	c := service.Open(d.Node, service.Config{})
	defer func() { _ = c.Close() }()
	in := must(c.Register(d.ctx, service.Instance{Name: d.prefix, Addr: instance}))
	do(c)
	check(in.Close(d.ctx))
}

func fillDrained(d *dataset) {
	registered(d, func(c *service.Catalog) { check(c.Drain(d.ctx, d.prefix, instance, "maintenance")) })
}

func useDrained(d *dataset) {
	registered(d, func(c *service.Catalog) {
		eventually("the drain of an instance that has returned", func() bool {
			list, _ := c.Lookup(d.ctx, d.prefix, service.Unhealthy())
			return len(list) == 1 && list[0].Node == d.Name() && !list[0].Healthy && strings.Contains(list[0].Reason, "maintenance")
		})
	})
}

// sendRequests sends requests with IDs. A repeat gets the same answers, and has no effect.
func sendRequests(d *dataset) {
	server := httptest.NewServer(must(api.New(d.Node, api.Config{})))
	defer server.Close()
	for method, body := range map[string]string{
		"AddCounter": `{"name": %q, "delta": 3, "requestId": "%[1]s-add"}`,
		"SubmitTask": `{"queue": %q, "payload": {"ID": 42, "Items": ["tea", "milk"], "Price": 3.5}, "requestId": "%[1]s-submit"}`,
	} {
		res := must(http.Post(server.URL+"/clatter.v1.Clatter/"+method, "application/json", strings.NewReader(fmt.Sprintf(body, d.name("api")))))
		var answer map[string]any
		check(errors.Join(json.NewDecoder(res.Body).Decode(&answer), res.Body.Close()))
		expect(res.StatusCode == http.StatusOK, "%s: %s: %v", method, res.Status, answer)
		d.unchanged("answer to "+method, answer)
	}
}

func useRequests(d *dataset) {
	sendRequests(d)
	t := must(must(wq.Open[order](d.Node, d.name("api"), wq.Config{})).Reserve(d.ctx, late))
	expectEqual("JSON payload", t.Payload, anOrder)
	check(t.Ack(d.ctx))
}
