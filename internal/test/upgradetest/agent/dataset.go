//go:build upgrade

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clatter-go/clatter/node"
)

const (
	soon = 6 * time.Second // a timer that fires after the build has changed
	late = time.Hour       // a timer that does not fire during a test
)

// feature is one kind of stored data. Its functions use only the exported API.
type feature struct {
	name  string
	since int // the first release that has it
	until int // if set, the last release for which it is checked

	fill func(*dataset) // stores the data
	read func(*dataset) // reads it without a change, both after fill and before use; it may be nil
	use  func(*dataset) // continues the stored work, which shows what no read can; it may be nil
}

func (f feature) String() string { return f.name }

// The files of later releases append to features.
var features = []feature{
	{name: "keys", fill: fillKeys, read: readKeys, use: useKeys},
	{name: "counters", fill: fillCounters, use: useCounters},
	{name: "locks", fill: fillLocks, read: readLocks, use: useLocks},
	{name: "session", fill: fillSession, read: readSession, use: useSession},
	{name: "barriers", fill: fillBarriers, use: useBarriers},
	{name: "limiter", fill: fillLimiter, use: useLimiter},
	{name: "once", fill: fillOnce, use: useOnce},
	{name: "tasks", fill: fillTasks, read: readTasks, use: useTasks},
	{name: "timers", fill: fillTimers, use: useTimers},
	{name: "paused queue", fill: fillPaused, use: usePaused},
	{name: "custom schedule", until: 1, fill: fillCron, read: readCron, use: useCron},
}

// manifest is the file in which the build that fills a dataset describes it to the build that verifies it.
type manifest struct {
	Level    int           // the dataset has the features of this release
	Large    bool          // it has a command of 1 MiB, whose resent copies can fill the log of a busy host and cause a snapshot
	ClockLag time.Duration // of the cluster clock before the dataset was filled, if Level is 1
	Notes    map[string]json.RawMessage
}

// dataset is some data of every feature, under a prefix. Verifying consumes it.
type dataset struct {
	*node.Node
	config       node.Config // of the node
	ctx          context.Context
	path, prefix string // the prefix is the base name of the manifest's path
	filling      bool
	restored     bool // from a backup, which has no sessions or history, and gives new revisions
	succeeded    bool // restored from the backup store, by a cluster that takes the place of the old one
	busy         bool // later writes may have pushed it out of the history

	mu sync.Mutex // guards Notes
	manifest
}

func (a *agent) fill(ctx context.Context, path string, level int, options []string) {
	d := &dataset{Node: a.node, config: a.config, ctx: ctx, path: path, prefix: filepath.Base(path), filling: true}
	d.manifest = manifest{
		Level: level,
		Large: slices.Contains(options, "large"),
		Notes: map[string]json.RawMessage{},
	}
	d.ClockLag = d.clockLag()
	d.run(func(f feature) []func(*dataset) { return []func(*dataset){f.fill, f.read} })
	check(os.WriteFile(path, must(json.Marshal(d.manifest)), 0o600))
}

func (a *agent) verify(ctx context.Context, path string, options []string) {
	d := &dataset{Node: a.node, config: a.config, ctx: ctx, path: path, prefix: filepath.Base(path)}
	d.restored, d.succeeded, d.busy = slices.Contains(options, "restored"), slices.Contains(options, "succeeded"), slices.Contains(options, "busy")
	check(json.Unmarshal(must(os.ReadFile(path)), &d.manifest))
	d.run(func(f feature) []func(*dataset) { return []func(*dataset){f.read, f.use} })
}

// run runs the steps of each feature that the dataset has.
func (d *dataset) run(steps func(feature) []func(*dataset)) {
	absent := func(f feature) bool {
		return f.since > d.Level || (f.until != 0 && f.until < d.Level)
	}
	concurrently(slices.DeleteFunc(slices.Clone(features), absent), func(f feature) {
		for _, step := range steps(f) {
			if step != nil {
				step(d)
			}
		}
	})
}

func (d *dataset) name(s string) string { return d.prefix + "/" + s }

func (d *dataset) note(what string, v any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.Notes[what] = must(json.Marshal(v))
}

func noted[T any](d *dataset, what string) T {
	d.mu.Lock()
	defer d.mu.Unlock()
	return decode[T](d.Notes[what])
}

func decode[T any](text []byte) (v T) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber() // a float would round a token
	check(decoder.Decode(&v))
	return v
}

// unchanged notes v while the dataset is filled, and compares it with the note when it is verified.
func (d *dataset) unchanged(what string, v any) {
	if d.filling {
		d.note(what, v)
	} else {
		expectSuperset(what, noted[any](d, what), decode[any](must(json.Marshal(v))), max(d.clockLag()-d.ClockLag, 0))
	}
}

// clockLag returns the wall clock minus the cluster clock, which grows while the cluster has no working
// leader. At cluster version 1, delays and retries are postponed by that much. Later versions count them
// in real time, so for their datasets it returns 0.
func (d *dataset) clockLag() (lag time.Duration) {
	if d.Level > 1 {
		return 0
	}
	eventually("a current report", func() bool {
		before := time.Now()
		r, err := d.Admin().Report(d.ctx)
		if err != nil || r.State.Stale {
			return false
		}
		// A slow answer must not make the difference between two calls look smaller than it is.
		wall := time.Now()
		if d.filling {
			wall = before
		}
		lag = time.Duration(wall.UnixNano()) - r.State.Clock
		return true
	})
	return lag
}

// newestFields are the fields of a queue's statistics and settings that the previous release lacks after a rollback.
var newestFields = []string{"Blocked", "KeptFor", "MaxAttempts", "Timeout", "Throttled", "RatePerKey", "MaxReadyPerKey"}

// expectSuperset compares two JSON values. The later one may have more fields, and the end of a
// task's delay or backoff may be postponed by the given duration.
func expectSuperset(what string, was, now any, postponed time.Duration) {
	switch was := was.(type) {
	case map[string]any:
		now, _ := now.(map[string]any)
		for field := range was {
			if _, has := now[field]; !has && slices.Contains(newestFields, field) {
				continue
			}
			expectSuperset(what+"."+field, was[field], now[field], postponed)
		}
	case []any:
		now, _ := now.([]any)
		expectEqual("length of "+what, len(now), len(was))
		for i := range was {
			expectSuperset(fmt.Sprintf("%s[%d]", what, i), was[i], now[i], postponed)
		}
	default:
		if what == "stats.Settings.DeadRetention" && was == any(json.Number("3600000000000")) {
			return // the default of cluster version 1, which finalization raises
		}
		if !strings.HasSuffix(what, ".NextAttempt") && !strings.HasSuffix(what, ".Waiting.Until") {
			postponed = 0
		}
		expect(reflect.DeepEqual(was, now) || sameTime(was, now, postponed), "%s: got %.80v, was %.80v", what, now, was)
	}
}

// sameTime allows for times that are computed from the clocks at each read.
func sameTime(was, now any, postponed time.Duration) bool {
	const skew = 2 * time.Second
	a, errA := time.Parse(time.RFC3339Nano, fmt.Sprint(was))
	b, errB := time.Parse(time.RFC3339Nano, fmt.Sprint(now))
	return errA == nil && errB == nil && b.After(a.Add(-skew)) && b.Before(a.Add(postponed+skew))
}

// expectNext checks that a token or epoch is the one after the noted one. A restore may skip some.
func expectNext[T ~uint64](d *dataset, what string, got T) {
	was := noted[T](d, what)
	expect(got == was+1 || (d.restored && got > was), "%s: got %d after %d", what, got, was)
}

func collect[T any](seq iter.Seq2[T, error]) (list []T) {
	for v, err := range seq {
		list = append(list, must(v, err))
	}
	return list
}
