//go:build upgrade && !release1 && !release2 && !release3 && !release4

package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	wq "github.com/clatter-go/clatter/workqueue"
)

func init() {
	features = append(features,
		feature{name: "kept shares", since: 5, fill: fillShares, use: useShares},
		feature{name: "retentions", since: 5, fill: fillRetentions, read: readRetentions},
		feature{name: "lost worker", since: 5, fill: fillLoss, use: useLoss},
		feature{name: "undecodable task", since: 5, fill: fillUndecodable, use: useUndecodable},
		feature{name: "random request ID", since: 5, fill: addWithRandomID, use: addWithRandomID},
	)
}

// fillShares stores a permit and a reader with lock delays, which keep their shares taken in a backup too.
func fillShares(d *dataset) {
	s := must(d.Session(d.ctx, late))
	opts := []lock.Option{lock.WithSession(s), lock.WithLockDelay(time.Minute)}
	must(d.Semaphore(d.name("one of three"), 3).Acquire(d.ctx, 1, opts...))
	must(d.RWMutex(d.name("one reader")).RLock(d.ctx, opts...))
	check(s.Suspend(d.ctx))
}

func useShares(d *dataset) {
	s, m := d.Semaphore(d.name("one of three"), 3), d.RWMutex(d.name("one reader"))
	expectError("all permits", errorOf(s.TryAcquire(d.ctx, 3)), lock.ErrLocked)
	check(must(s.TryAcquire(d.ctx, 2)).Unlock(d.ctx))
	expectError("a writer", errorOf(m.TryLock(d.ctx)), lock.ErrLocked)
	check(must(m.TryRLock(d.ctx)).Unlock(d.ctx))
}

var retentions = wq.Config{Retention: 3 * late, DeadRetention: 1000 * late}

// fillRetentions stores the retentions of a newer process that has left. They must outlast the shorter
// ones of this process.
func fillRetentions(d *dataset) {
	q := queue(d, "retentions", wq.Config{Retention: 2 * late, DeadRetention: 2 * late})
	must(q.Submit(d.ctx, "dead"))
	check(must(q.Reserve(d.ctx, late)).Nack(d.ctx, wq.ErrDead))
	n := startWorker(d, "newer")
	must(must(wq.Open[string](n, d.name("retentions"), retentions)).Submit(d.ctx, "done"))
	check(n.Leave(d.ctx))
	finishTasks(d, q, "done")
}

func readRetentions(d *dataset) {
	s := must(queue(d, "retentions", wq.Config{}).Stats(d.ctx))
	expectEqual("retention", s.Settings.Retention, retentions.Retention)
	expectEqual("retention of dead tasks", s.Settings.DeadRetention, retentions.DeadRetention)
	expectEqual("finished tasks", []int{s.Done, s.Dead}, []int{1, 1})
}

// startWorker starts a further member in this process. Each start is a later boot of that name.
func startWorker(d *dataset, name string) *node.Node {
	n := must(node.Start(d.ctx, node.Config{
		Name: d.prefix + "-" + name, Listen: "127.0.0.1:0", Join: []string{d.config.Listen}, NonVoter: true,
		SecretFile: d.config.SecretFile, FinalizeAfter: d.config.FinalizeAfter, Logger: d.config.Logger.With("worker", name),
	}))
	check(n.Ready(d.ctx))
	return n
}

func lossInfo(d *dataset) wq.TaskInfo {
	return must(queue(d, "losses", wq.Config{}).Info(d.ctx, noted[wq.TaskID](d, "task that loses workers")))
}

// loseWorker starts a worker that crashes while it has the task.
func loseWorker(d *dataset, name string) {
	n, before := startWorker(d, name), lossInfo(d).Lost
	must(must(wq.Open[string](n, d.name("losses"), wq.Config{Lease: 3 * time.Second})).Reserve(d.ctx, late))
	check(n.Close())
	eventually("the loss of a worker", func() bool { return lossInfo(d).Lost > before })
}

// confirmCrash restarts a lost worker, which shows that it was not merely cut off.
func confirmCrash(d *dataset, name string) {
	n := startWorker(d, name)
	must(n.Session(d.ctx, late))
	check(n.Leave(d.ctx))
}

// fillLoss stores a task that has lost a worker which may still return.
func fillLoss(d *dataset) {
	d.note("task that loses workers", must(queue(d, "losses", wq.Config{}).Submit(d.ctx, "fatal")))
	loseWorker(d, "first")
}

// useLoss adds the two crashes that kill the task. It must then wait for the worker that it lost first.
func useLoss(d *dataset) {
	loseWorker(d, "second")
	loseWorker(d, "second")
	confirmCrash(d, "second")
	expectEqual("why the task waits", lossInfo(d).Waiting.Reason, wq.WaitSuspect)
	confirmCrash(d, "first")
	expectEqual("state after three crashes", lossInfo(d).State, "dead")
}

// fillUndecodable stores a task that a worker with another payload type has refused.
func fillUndecodable(d *dataset) {
	must(queue(d, "undecodable", wq.Config{}).Submit(d.ctx, "not a number"))
	q := must(wq.Open[int](d.Node, d.name("undecodable"), wq.Config{}))
	defer background(d, func(ctx context.Context) error {
		return q.Handle(ctx, func(context.Context, *wq.Task[int]) error { return nil }, wq.Workers{N: 1})
	})()
	eventually("the refusal", func() bool { return must(q.Stats(d.ctx)).Undecodable == 1 })
}

func useUndecodable(d *dataset) {
	q := queue(d, "undecodable", wq.Config{})
	expectEqual("undecodable tasks", must(q.Stats(d.ctx)).Undecodable, 1)
	finishTasks(d, q, "not a number")
}

// addWithRandomID makes a call as the clients for other languages do. Its answer is stored apart from the once keys.
func addWithRandomID(d *dataset) {
	addOnce(d, "random ID", "3f2b8c1e-7a4d-4e96-b0c5-9d1e6f2a8b47", nil)
}

// addOnce adds to a counter through the API, and checks that only the first call with this request ID has counted.
func addOnce(d *dataset, counter, requestID string, header http.Header) {
	server := httptest.NewServer(must(api.New(d.Node, api.Config{})))
	defer server.Close()

	body := fmt.Sprintf(`{"name": %q, "delta": 3, "requestId": %q}`, d.name(counter), requestID)
	req := must(http.NewRequestWithContext(d.ctx, http.MethodPost, server.URL+"/clatter.v1.Clatter/AddCounter", strings.NewReader(body)))
	maps.Copy(req.Header, header)
	req.Header.Set("Content-Type", "application/json")
	res := must(server.Client().Do(req))
	answer := must(io.ReadAll(res.Body))
	check(res.Body.Close())

	expect(res.StatusCode == http.StatusOK, "AddCounter: %s: %s", res.Status, answer)
	expectEqual("counter", must(d.Counter(d.name(counter)).Get(d.ctx)), 3)
}
