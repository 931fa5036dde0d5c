//go:build upgrade && !release1 && !release2 && !release3 && !release4 && !release5 && !release6 && !release7

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	features = append(features, feature{name: "values", since: 8, fill: fillValues, read: readValues, use: useValues})
}

// Sender is exported so that a pointer can embed it.
type Sender struct{ By string }

// delivery has each part for which a build may store a note.
type delivery struct {
	*Sender
	SigningKey string `json:"secret"`
	Due        time.Time
	Extra      map[string]any
	Hash       string `json:"-" msgpack:"Hash"`
}

type webhook struct {
	UserID int    `json:"user_id"`
	Body   []byte `json:"body"`
}

var aDelivery = delivery{
	SigningKey: "s", Due: time.Date(2030, 1, 2, 0, 30, 0, 0, time.FixedZone("", 49500)), Extra: map[string]any{"id": int64(1<<53 + 1)}, Hash: "h",
}

func fillValues(d *dataset) {
	d.note("values have zones", must(d.Status(d.ctx)).ClusterVersion >= 9)
	store := d.KV(d.name("values/"))
	must(kv.MapOf[delivery](store).Put(d.ctx, "struct", aDelivery))
	must(kv.MapOf[time.Time](store).Put(d.ctx, "time", aDelivery.Due))

	deliveries := must(workqueue.Open[delivery](d, d.name("deliveries"), workqueue.Config{}))
	must(deliveries.Submit(d.ctx, aDelivery, workqueue.OnceKey(d.name("delivery"))))
	must(deliveries.Submit(d.ctx, aDelivery))
	apiOf(d)("SubmitTask", map[string]any{"queue": d.name("webhooks"), "payloadJson": `{"user_id":7,"body":"YWI="}`})
}

// hasValues is false for the golden files that were written without this feature.
func hasValues(d *dataset) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.Notes["values have zones"] != nil
}

func expectTime(d *dataset, got time.Time) {
	want := aDelivery.Due
	if !noted[bool](d, "values have zones") {
		want = want.Local()
	}
	expectEqual("time", got.Format(time.RFC3339), want.Format(time.RFC3339))
}

func expectDelivery(d *dataset, got delivery) {
	expectTime(d, got.Due)
	expectEqual("delivery", fmt.Sprint(got.SigningKey, got.Extra, got.Hash), "smap[id:9007199254740993]h")
	expectEqual("sender is nil", got.Sender == nil, noted[bool](d, "values have zones"))
}

func readValues(d *dataset) {
	if !hasValues(d) {
		return
	}
	store := d.KV(d.name("values/"))
	got, _, err := kv.MapOf[delivery](store).Get(d.ctx, "struct")
	check(err)
	expectDelivery(d, got)
	due, _, err := kv.MapOf[time.Time](store).Get(d.ctx, "time")
	check(err)
	expectTime(d, due)
}

func useValues(d *dataset) {
	if !hasValues(d) {
		return
	}
	deliveries := must(workqueue.Open[delivery](d, d.name("deliveries"), workqueue.Config{}))
	must(deliveries.Submit(d.ctx, aDelivery, workqueue.OnceKey(d.name("delivery")))) // whose digest must be the same
	r := must(deliveries.Reserve(d.ctx, time.Minute))
	expectDelivery(d, r.Payload)
	check(r.Ack(d.ctx))

	call := apiOf(d)
	session := call("OpenSession", map[string]any{"ttlMs": 60_000})["session"]
	task, _ := call("ReserveTask", map[string]any{"session": session, "queue": d.name("deliveries"), "waitMs": 30_000})["task"].(map[string]any)
	shown := fmt.Sprint(task["payloadJson"])
	expect(strings.Contains(shown, `"SigningKey":"s"`) && strings.Count(shown, "$") == 1, "a worker of the API got %s", shown)
	call("FinishTask", map[string]any{"reservation": task["reservation"]})
	call("CloseSession", map[string]any{"session": session})

	hook := must(must(workqueue.Open[webhook](d, d.name("webhooks"), workqueue.Config{})).Reserve(d.ctx, time.Minute))
	expectEqual("webhook", hook.Payload, webhook{7, []byte("ab")})
	check(hook.Ack(d.ctx))
}

// apiOf returns a function that calls the API of the node.
func apiOf(d *dataset) func(method string, request map[string]any) map[string]any {
	handler := must(api.New(d.Node, api.Config{}))
	return func(method string, request map[string]any) map[string]any {
		return callAPI(d.ctx, handler, method, request)
	}
}

func callAPI(ctx context.Context, handler http.Handler, method string, request map[string]any) map[string]any {
	req := httptest.NewRequestWithContext(ctx, http.MethodPost, "http://localhost"+api.Path+method, bytes.NewReader(must(json.Marshal(request))))
	req.RemoteAddr = "127.0.0.1:1"
	req.Header.Set("Content-Type", "application/json")

	answer := httptest.NewRecorder()
	handler.ServeHTTP(answer, req)
	expect(answer.Code == http.StatusOK, "%s: %d: %s", method, answer.Code, answer.Body)
	return decode[map[string]any](answer.Body.Bytes())
}
