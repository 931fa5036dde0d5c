//go:build upgrade && !release1 && !release2 && !release3

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node/api"
	wq "github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/shard"
)

func init() {
	features = append(features,
		feature{name: "kept TTLs", since: 4, fill: fillTTLs, read: readTTLs},
		feature{name: "contended key", since: 4, fill: contend, use: useContended},
		feature{name: "refill", since: 4, fill: fillRefill, read: readRefill},
		feature{name: "superseded task", since: 4, fill: fillSuperseded, read: readSuperseded, use: useSuperseded},
		feature{name: "large cancellation", since: 4, fill: fillCancelled, use: useCancelled},
		feature{name: "lock delay", since: 4, fill: fillDelayed, use: useDelayed},
		feature{name: "JSON text", since: 4, fill: fillJSONText, use: useJSONText},
		feature{name: "resized shards", since: 4, fill: fillResized, use: useResized},
	)
}

func fillTTLs(d *dataset) {
	k := d.KV(d.name("ttls/"))
	must(k.Put(d.ctx, "kept", []byte("old"), kv.TTL(2*late)))
	must(k.Put(d.ctx, "kept", []byte("kept"), kv.KeepTTL()))
	must(k.Put(d.ctx, "touched", []byte("touched"), kv.TTL(late)))
	must(k.Touch(d.ctx, "touched", kv.TTL(2*late)))
}

func readTTLs(d *dataset) {
	k := d.KV(d.name("ttls/"))
	for _, key := range []string{"kept", "touched"} {
		expectEqual("value", string(must(k.Get(d.ctx, key)).Value), key)
		left := must(k.TTL(d.ctx, key))
		expect(left > late && left <= 2*late, "the TTL of %s is %v", key, left)
	}
}

// conflicts is enough for a transaction to ask for a turn.
const conflicts = 6

// contend adds 1 to a key in a transaction that first loses against other writes, which also add 1.
func contend(d *dataset) {
	sum, lost := kv.MapOf[int](d.KV(d.name("contended/"))), 0
	must(sum.Update(d.ctx, "sum", func(n *int) error {
		*n++
		if lost == conflicts {
			return nil
		}
		lost++
		return errorOf(sum.Put(d.ctx, "sum", *n))
	}))
}

func useContended(d *dataset) {
	contend(d)
	sum, _, err := kv.MapOf[int](d.KV(d.name("contended/"))).Get(d.ctx, "sum")
	expectEqual("sum", must(sum, err), 2*(conflicts+1))
}

func fillRefill(d *dataset) { must(d.Limiter(d.name("refill"), yearly(10)).Allow(d.ctx, "ann", 5)) }

func readRefill(d *dataset) {
	left, half := must(d.Limiter(d.name("refill"), yearly(10)).Peek(d.ctx, "ann", 1)).ResetAfter, yearly(10).Per/2
	expect(left > half-late && left <= half, "a half-empty bucket is full after %v", left)
}

// fillSuperseded stores a dead task whose payload a later debounced submit has replaced.
func fillSuperseded(d *dataset) {
	q := queue(d, "superseded", wq.Config{})
	check(q.RunNow(d.ctx, must(q.Submit(d.ctx, "old", wq.Debounce("key", late)))))
	check(must(q.Reserve(d.ctx, late)).Nack(d.ctx, wq.Dead(errors.New("hopeless"))))
	check(q.RunNow(d.ctx, must(q.Submit(d.ctx, "new", wq.Debounce("key", late)))))
	finishTasks(d, q, "new")
}

func readSuperseded(d *dataset) {
	expectEqual("dead tasks", must(queue(d, "superseded", wq.Config{}).Stats(d.ctx)).Dead, 1)
}

func useSuperseded(d *dataset) {
	redriven, _ := queue(d, "superseded", wq.Config{}).Redrive(d.ctx, wq.Filter{}) // the error names the task that was left
	expectEqual("redriven tasks", redriven, 0)
	readSuperseded(d)
}

// fillCancelled cancels more tasks than one log entry may change.
func fillCancelled(d *dataset) {
	const count = 600
	q := queue(d, "cancelled", wq.Config{})
	must(q.SubmitSlice(d.ctx, make([]string, count), wq.OrderKey("order")))
	expectEqual("cancelled tasks", must(q.CancelAll(d.ctx, wq.Filter{States: []string{"ready", "scheduled", "waiting", "running"}}, "not wanted")), count)
	must(q.Submit(d.ctx, "later", wq.OrderKey("order")))
}

func useCancelled(d *dataset) { finishTasks(d, queue(d, "cancelled", wq.Config{}), "later") }

// fillDelayed stores a hold with a lock delay, which keeps its name taken in a backup too.
func fillDelayed(d *dataset) {
	s := must(d.Session(d.ctx, late))
	d.note("delayed token", must(d.Mutex(d.name("delayed")).Lock(d.ctx, lock.WithSession(s), lock.WithLockDelay(time.Minute))).Token())
	check(s.Suspend(d.ctx))
}

func useDelayed(d *dataset) { takeKeptLock(d, "delayed", noted[lock.Token](d, "delayed token")) }

// exactPrice has more digits than a float keeps, so it survives only as text.
const exactPrice = "0.12345678901234567890123"

// noteLengths has a note that is stored as plain text and, in a large dataset, one that fits only when it is compressed.
func noteLengths(d *dataset) []int {
	if d.Large {
		return []int{1, 180_000}
	}
	return []int{1}
}

func fillJSONText(d *dataset) {
	server := httptest.NewServer(must(api.New(d.Node, api.Config{})))
	defer server.Close()
	for _, length := range noteLengths(d) {
		payload := fmt.Sprintf(`{"price":%s,"note":"%s"}`, exactPrice, strings.Repeat(`\u0041`, length))
		body := fmt.Sprintf(`{"queue": %q, "payloadJson": %q}`, d.name("text"), payload)
		res := must(http.Post(server.URL+"/clatter.v1.Clatter/SubmitTask", "application/json", strings.NewReader(body)))
		answer := must(io.ReadAll(res.Body))
		check(res.Body.Close())
		expect(res.StatusCode == http.StatusOK, "SubmitTask: %s: %s", res.Status, answer)
	}
}

func useJSONText(d *dataset) {
	type offer struct {
		Price json.Number `json:"price"`
		Note  string      `json:"note"`
	}
	q := must(wq.Open[offer](d.Node, d.name("text"), wq.Config{}))
	for _, length := range noteLengths(d) {
		t := must(q.Reserve(d.ctx, late))
		expectEqual("price", t.Payload.Price, exactPrice)
		expectEqual("letters in the note", strings.Count(t.Payload.Note, "A"), length)
		check(t.Ack(d.ctx))
	}
}

// resizedToken runs g until it owns its shard "1", and returns the token.
func resizedToken(d *dataset, g *shard.Group) lock.Token {
	s, stop := own(d, g)
	defer stop()
	return s.Token()
}

// fillResized stores a group whose tokens are shifted above those of its locks.
func fillResized(d *dataset) {
	g := must(shard.Open(d.Node, d.name("grown"), shard.Config{Count: 2}))
	defer g.Close()
	resizedToken(d, g)
	check(g.Resize(d.ctx, 3))
	d.note("shifted token", resizedToken(d, g))
}

func useResized(d *dataset) {
	g := must(shard.Open(d.Node, d.name("grown"), shard.Config{Count: 3}))
	defer g.Close()
	token := resizedToken(d, g)
	expect(token > noted[lock.Token](d, "shifted token"), "token %d was reused", token)
}
