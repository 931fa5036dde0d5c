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
	Level  int       // the dataset has the features of this release
	Large  bool      // it has a command of 1 MiB, whose resent copies can fill the log of a busy host and cause a snapshot
	Filled time.Time // when the filling began
	Notes  map[string]json.RawMessage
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
		Level:  level,
		Large:  slices.Contains(options, "large"),
		Filled: time.Now(),
		Notes:  map[string]json.RawMessage{},
	}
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
		expectSuperset(what, noted[any](d, what), decode[any](must(json.Marshal(v))), d.postponement())
	}
}

// postponement returns by how much the ends of delays and retries may have moved. At cluster version 1, they wait
// while the cluster has no working leader. Later versions count them in real time.
func (d *dataset) postponement() time.Duration {
	if d.Level > 1 {
		return 0
	}
	return time.Since(d.Filled)
}

// derivedTimes are the fields that a node computes at each read. All other times are stored, and compared exactly.
var derivedTimes = []string{"NextAttempt", "Until", "PausedUntil"}

// expectSuperset compares two JSON values. The later one may have more fields, and its derived times
// may be postponed by the given duration.
func expectSuperset(what string, was, now any, postponed time.Duration) {
	switch was := was.(type) {
	case map[string]any:
		now, _ := now.(map[string]any)
		for field := range was {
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
		derived := slices.Contains(derivedTimes, what[strings.LastIndexByte(what, '.')+1:])
		expect(reflect.DeepEqual(was, now) || (derived && sameTimer(was, now, postponed)), "%s: got %.80v, was %.80v", what, now, was)
	}
}

// sameTimer reports whether two readings of a derived time can belong to one timer. A reading is the wall time of the
// last log entry plus the time that is left, and the state machine accepts a wall time that lags by up to a minute.
// So this finds a timer that was lost or misread, and the state machine's tests check the exact value in fake time.
func sameTimer(was, now any, postponed time.Duration) bool {
	const acceptedLag = time.Minute
	a, errA := time.Parse(time.RFC3339Nano, fmt.Sprint(was))
	b, errB := time.Parse(time.RFC3339Nano, fmt.Sprint(now))
	return errA == nil && errB == nil && b.After(a.Add(-acceptedLag)) && b.Before(a.Add(postponed+acceptedLag))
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
