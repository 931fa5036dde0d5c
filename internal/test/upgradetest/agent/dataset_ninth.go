//go:build upgrade && !release1 && !release2 && !release3 && !release4 && !release5 && !release6 && !release7 && !release8

package main

import (
	"errors"
	"math"
	"time"

	"github.com/clatter-go/clatter/node"
	wq "github.com/clatter-go/clatter/workqueue"
)

func init() {
	features = append(features,
		feature{name: "limits of keys", since: 9, fill: fillKeyLimits, read: readKeyLimits, use: useKeyLimits},
		feature{name: "redriven order key", since: 9, fill: fillRedriven, use: useRedriven},
		feature{name: "limits on time", since: 9, fill: fillTimeLimits, read: readTimeLimits},
		feature{name: "attempts of a queue", since: 9, fill: fillAttempts, read: readAttempts, use: useAttempts},
	)
}

var keyOverrides = wq.Overrides{
	ConcurrencyPerKey: wq.Unlimited, MaxReadyPerKey: 2, RatePerKey: wq.Rate{Starts: 1, Per: late, Burst: 1},
}

func limitedKeys(d *dataset) *wq.Queue[string] {
	return queue(d, "limited keys", wq.Config{MaxReadyPerKey: 50, RatePerKey: wq.Rate{Starts: 100, Per: time.Second}})
}

// fillKeyLimits stores a key that has spent its rate and is full, a paused one, and two that have no tasks.
func fillKeyLimits(d *dataset) {
	q := limitedKeys(d)
	check(q.OverrideKey(d.ctx, "slow", keyOverrides))
	must(q.Submit(d.ctx, "spends the rate", wq.FairKey("slow")))
	check(must(q.Reserve(d.ctx, late)).Ack(d.ctx))
	must(q.Submit(d.ctx, "slow", wq.FairKey("slow")))
	must(q.Submit(d.ctx, "slow", wq.FairKey("slow")))

	check(q.PauseKey(d.ctx, "paused", math.MaxInt64))
	must(q.Submit(d.ctx, "paused", wq.FairKey("paused")))

	check(q.OverrideKey(d.ctx, "empty", keyOverrides))
	check(q.PauseKey(d.ctx, "resting", late))
}

func readKeyLimits(d *dataset) {
	q := limitedKeys(d)
	for _, key := range []string{"slow", "paused", "empty", "resting"} {
		d.unchanged("key "+key, must(q.KeyStats(d.ctx, key)))
	}
	expectEqual("overrides of a key without tasks", must(q.KeyStats(d.ctx, "empty")).Overrides, keyOverrides)
	expect(!must(q.KeyStats(d.ctx, "resting")).PausedUntil.IsZero(), "the key without tasks is not paused")

	s := must(q.Stats(d.ctx))
	expectEqual("throttled tasks", s.Throttled, 3)
	d.unchanged("settings of all keys", s.Settings)
}

func useKeyLimits(d *dataset) {
	q := limitedKeys(d)
	expectError("submit to a full key", errorOf(q.Submit(d.ctx, "too many", wq.FairKey("slow"))), wq.ErrFull)

	check(q.ResumeKey(d.ctx, "paused"))
	finishTasks(d, q, "paused")

	check(q.DeleteKey(d.ctx, "slow"))
	expectEqual("deleted key", must(q.KeyStats(d.ctx, "slow")), wq.KeyStats{})
}

// fillRedriven puts two dead tasks back before a later task of their order key.
func fillRedriven(d *dataset) {
	q := queue(d, "redriven", wq.Config{})
	for _, label := range []string{"first", "second"} {
		must(q.Submit(d.ctx, label, wq.OrderKey("key")))
		check(must(q.Reserve(d.ctx, late)).Nack(d.ctx, wq.Dead(errors.New("hopeless"))))
	}
	must(q.Submit(d.ctx, "third", wq.OrderKey("key")))
	expectEqual("redriven tasks", must(q.Redrive(d.ctx, wq.Filter{})), 2)
}

func useRedriven(d *dataset) {
	finishTasks(d, queue(d, "redriven", wq.Config{}), "first", "second", "third")
}

var timeLimits = map[node.Limit]int64{node.LimitErasureSeconds: 200_000, node.LimitOnceKeySeconds: 3599}

func fillTimeLimits(d *dataset) {
	for name, seconds := range timeLimits {
		check(d.Admin().SetLimit(d.ctx, name, seconds))
	}
}

func readTimeLimits(d *dataset) {
	got := map[node.Limit]int64{}
	for _, l := range must(d.Admin().Limits(d.ctx)) {
		if timeLimits[l.Name] != 0 {
			got[l.Name] = l.Max
		}
	}
	expectEqual("limits on time", got, timeLimits)
}

func oneAttempt(d *dataset) *wq.Queue[string] {
	return queue(d, "one attempt", wq.Config{MaxAttempts: 1, Timeout: late, MaxReady: 1})
}

// fillAttempts stores a queue's attempts and timeout, and a dead task.
func fillAttempts(d *dataset) {
	q := oneAttempt(d)
	must(q.Submit(d.ctx, "dead"))
	check(must(q.Reserve(d.ctx, late)).Nack(d.ctx, errors.New("hopeless")))
}

func readAttempts(d *dataset) {
	s := must(oneAttempt(d).Stats(d.ctx))
	expectEqual("dead tasks", s.Dead, 1)
	if d.filling { // the attempts end with the session that has set them
		expectEqual("attempts", s.Settings.MaxAttempts, 1)
	}
}

func useAttempts(d *dataset) {
	expectEqual("redriven", must(oneAttempt(d).Redrive(d.ctx, wq.Filter{States: []string{"dead"}})), 1)
	expectError("submit beside a redriven task", errorOf(oneAttempt(d).Submit(d.ctx, "too many")), wq.ErrFull)
}
