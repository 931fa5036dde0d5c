//go:build upgrade && !release1 && !release2 && !release3 && !release4 && !release5 && !release6 && !release7

package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"reflect"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/node/api"
	wq "github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/outbox"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func init() { addValues = addValueLoad }

const fromAPIName, toAPIName = "from the API", "to the API"

// valueLoad sends specimens through everything that carries a value. Whichever node receives one compares it with
// what was sent, and records both build levels as "received CARRIER WRITER>READER".
type valueLoad struct {
	*load
	tasks, repeated *wq.Queue[specimen]
	fromAPI         *wq.Queue[document]
	toAPI           *wq.Queue[api.JSON[document]]
	runs            *saga.Saga[specimen]
	db              *sql.DB
	box             *outbox.Outbox
	api             http.Handler

	finalized atomic.Bool // a whole round of calls has followed cluster version 9
	shared    bool        // this process has written the shared keys
}

func addValueLoad(l *load) {
	ctx := context.Background()
	v := &valueLoad{
		load:     l,
		tasks:    must(wq.Open[specimen](l.n, "values", wq.Config{})),
		repeated: must(wq.Open[specimen](l.n, "repeated values", wq.Config{})),
		fromAPI:  must(wq.Open[document](l.n, fromAPIName, wq.Config{})),
		toAPI:    must(wq.Open[api.JSON[document]](l.n, toAPIName, wq.Config{})),
		api:      must(api.New(l.n, api.Config{})),
	}
	v.runs = must(saga.Open(l.n, "values", saga.Config{}, saga.Step[specimen]{Name: "a", Do: v.step}, saga.Step[specimen]{Name: "b", Do: v.step}))
	v.db = must(sql.Open("sqlite3", "file:"+l.journal.Name()+".db?_txlock=immediate&_pragma=busy_timeout(60000)&_pragma=synchronous(off)"))
	v.box = must(outbox.Open(ctx, l.n, v.db, "values", outbox.Config{}))

	// If one of these ends early, the audit finds unfinished work.
	go func() { _ = v.tasks.Handle(ctx, v.handle, wq.Workers{N: 1}) }()
	go func() { _ = v.fromAPI.Handle(ctx, v.handleDocument, wq.Workers{N: 1}) }()
	go func() { _ = v.runs.Handle(ctx, wq.Workers{N: 1}) }()
	go func() { _ = v.box.Run(ctx) }()

	var last time.Time
	l.calls["values"] = func(_ *load, ctx context.Context, _ string) (sent string, err error) {
		if time.Since(last) > time.Second { // it makes many calls
			last, err = time.Now(), catch(func() { sent = v.send(ctx) })
		}
		return sent, err
	}
	l.audits["values"] = v.audit
}

// origin is that of a value which this node writes. A checkpoint and a step of a saga add 1 to the seed that they have
// got, and a result adds 2.
func (v *valueLoad) origin(seed int64) origin { return origin{seed, newestVersion, v.finalized.Load()} }

func (v *valueLoad) compare(carrier string, o origin, sent, got reflect.Value) {
	if d := o.difference(sent, got); d != "" {
		exitOnError(fmt.Errorf("%s from build level %d has changed at level %d: %s", carrier, o.Level, newestVersion, d))
	}
	v.record("received", carrier, fmt.Sprint(o.Level, ">", newestVersion))
	if o.Exact {
		v.record("received", carrier, "exact")
	}
}

func (v *valueLoad) receive(carrier string, s specimen) {
	v.compare(carrier, s.Doc.Origin, reflect.ValueOf(s.Doc.Origin.specimen()), reflect.ValueOf(s))
}

func (v *valueLoad) receiveDocument(carrier string, d document) {
	v.compare(carrier, d.Origin, reflect.ValueOf(d.Origin.document()), reflect.ValueOf(d))
}

// send returns the names of the work that it leaves to others. Delays keep that in flight while nodes are replaced.
func (v *valueLoad) send(ctx context.Context) string {
	o, version := v.origin(rand.Int64N(1<<50)), must(v.n.Status(ctx)).ClusterVersion
	task := must(v.tasks.Submit(ctx, o.specimen(), wq.Delay(rand.N(3*time.Second))))
	outgoing := must(v.toAPI.Submit(ctx, api.JSON[document]{Value: o.document()}))
	incoming := callAPI(ctx, v.api, "SubmitTask", map[string]any{"queue": fromAPIName, "payloadJson": text(o.document()), "delayMs": rand.N(3000)})["id"]
	run := strconv.FormatInt(o.Seed, 10)
	check(v.runs.Start(ctx, run, o.specimen()))

	tx := must(v.db.BeginTx(ctx, nil))
	check(outbox.Submit(ctx, v.box, tx, v.tasks, o.specimen(), wq.OrderKey(run)))
	check(tx.Commit())

	v.share(ctx, o)
	v.workThroughAPI(ctx)
	v.finalized.Store(version >= 9)

	names := fmt.Sprint(task, ",", outgoing, ",", incoming, ",", run)
	go func() { _ = catch(func() { v.readResults(context.Background(), names) }) }() // Leave can end the wait, so the audit repeats it
	return names
}

// share uses names that all nodes have in common, so that each reads what another has written.
func (v *valueLoad) share(ctx context.Context, o origin) {
	store := v.n.KV("values/")
	must(kv.MapOf[specimen](store).Update(ctx, "struct", func(s *specimen) error {
		if v.shared || s.Doc.Origin.Level != 0 {
			v.receive("map", *s)
		}
		*s = o.specimen()
		return nil
	}))

	// A value that is no struct has no room for its origin, so the keys have that.
	times := kv.MapOf[map[string]time.Time](store)
	before, _, err := times.Get(ctx, "times")
	expect(len(before) == 1 || (!v.shared && errors.Is(err, kv.ErrNotFound)), "times: got %v and the error %v", before, err)
	for key, got := range before {
		of := decode[origin]([]byte(key))
		v.compare("times", of, reflect.ValueOf(of.time()), reflect.ValueOf(got))
	}
	must(times.Put(ctx, "times", map[string]time.Time{text(o): o.time()}))
	v.shared = true

	period := time.Now().Unix() / 2
	key := strconv.FormatInt(period, 10)
	result, _, err := once.Do(ctx, v.n, "values/"+key, func(context.Context, lock.Token) (specimen, error) { return o.specimen(), nil })
	check(err)
	v.receive("once", result)

	// This fails if the builds give one payload different digests.
	must(v.repeated.Submit(ctx, origin{Seed: period}.specimen(), wq.OnceKey("values/"+key)))
}

// handle leaves a checkpoint to a second attempt.
func (v *valueLoad) handle(_ context.Context, t *wq.Task[specimen]) error {
	seed := t.Payload.Doc.Origin.Seed
	if t.OrderKey == "" {
		v.receive("payload", t.Payload)
	} else {
		v.receive("outbox", t.Payload)
	}

	var saved specimen
	found, err := t.Resume(&saved)
	exitOnError(err)
	if !found {
		return errors.Join(t.Checkpoint(v.origin(seed+1).specimen()), wq.RetryAfter(rand.N(time.Second), errors.New("halfway")))
	}
	requireSeed("checkpoint", saved.Doc.Origin, seed+1)
	v.receive("checkpoint", saved)
	return t.SetResult(v.origin(seed + 2).specimen())
}

func (v *valueLoad) handleDocument(_ context.Context, t *wq.Task[document]) error {
	v.receiveDocument("json-to-go", t.Payload)
	return t.SetResult(api.JSON[document]{Value: v.origin(t.Payload.Origin.Seed + 2).document()})
}

func (v *valueLoad) step(_ context.Context, _ saga.Call, s *specimen) error {
	v.receive("saga", *s)
	*s = v.origin(s.Doc.Origin.Seed + 1).specimen()
	return nil
}

// workThroughAPI does what a worker in another language does. It leaves some tasks, so that it gets those of other nodes.
func (v *valueLoad) workThroughAPI(ctx context.Context) {
	for must(v.toAPI.Stats(ctx)).Ready > 3 && v.finishThroughAPI(ctx) {
	}
}

func (v *valueLoad) finishThroughAPI(ctx context.Context) bool {
	session := callAPI(ctx, v.api, "OpenSession", map[string]any{"ttlMs": 20_000})["session"]
	defer callAPI(ctx, v.api, "CloseSession", map[string]any{"session": session})

	task, ok := callAPI(ctx, v.api, "ReserveTask", map[string]any{"session": session, "queue": toAPIName, "waitMs": 200})["task"].(map[string]any)
	if ok {
		d := parseDocument(fmt.Sprint(task["payloadJson"]))
		v.receiveDocument("go-to-json", d)
		callAPI(ctx, v.api, "FinishTask", map[string]any{"reservation": task["reservation"], "resultJson": text(v.origin(d.Origin.Seed + 2).document())})
	}
	return ok
}

// readResults waits for the work that send has named.
func (v *valueLoad) readResults(ctx context.Context, names string) {
	name := strings.Split(names, ",")
	seed := must(strconv.ParseInt(name[3], 10, 64)) + 2

	var s specimen
	exitOnError(must(v.tasks.Wait(ctx, wq.TaskID(name[0]))).Into(&s))
	requireSeed("result", s.Doc.Origin, seed)
	v.receive("result", s)

	run := must(v.runs.Wait(ctx, name[3]))
	expectEqual("status of a run", run.Status, saga.Done)
	requireSeed("final state", run.State.Doc.Origin, seed)
	v.receive("saga", run.State)

	answer := callAPI(ctx, v.api, "WaitTask", map[string]any{"queue": fromAPIName, "id": name[2], "waitMs": 30_000})
	expectEqual("state of a task", fmt.Sprint(answer["state"]), "done")
	shown := parseDocument(fmt.Sprint(answer["resultJson"]))
	requireSeed("result for the API", shown.Origin, seed)
	v.receiveDocument("go-to-json", shown)

	var d api.JSON[document]
	exitOnError(must(v.toAPI.Wait(ctx, wq.TaskID(name[1]))).Into(&d))
	requireSeed("result from the API", d.Value.Origin, seed)
	v.receiveDocument("json-to-go", d.Value)
}

// requireSeed fails if a value is whole, but not the one that was expected.
func requireSeed(what string, got origin, want int64) {
	if got.Seed != want {
		exitOnError(fmt.Errorf("the %s has the seed %d instead of %d", what, got.Seed, want))
	}
}

func parseDocument(text string) (d document) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.DisallowUnknownFields()
	exitOnError(decoder.Decode(&d))
	return d
}

// audit finishes the work that this node has sent, and reads all its results.
func (v *valueLoad) audit(ctx context.Context, sent []string) {
	eventually("the tasks of the API", func() bool {
		s := must(v.toAPI.Stats(ctx))
		return !v.finishThroughAPI(ctx) && s.Ready+s.Running == 0
	})

	concurrently(sent, func(names string) { v.readResults(ctx, names) })

	check(v.box.Flush(ctx))
	expectEqual("parked rows", len(collect(v.box.Parked(ctx))), 0)
	eventually("the tasks of the outbox", func() bool {
		s := must(v.tasks.Stats(ctx))
		return s.Ready+s.Running+s.Retry+s.Failed == 0
	})
}

func text[T any](v T) string { return string(must(json.Marshal(v))) }
