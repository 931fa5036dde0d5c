package tasktable

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// keyDriver runs one queue at a clock of its own, and fires the alarms as the machine does.
type keyDriver struct {
	*rig
	worker *table.Session
	clock  uint64
}

func newKeyDriver(tb testing.TB, perKey command.PerKeySettings) *keyDriver {
	d := &keyDriver{rig: newRig(tb), clock: 1}
	d.bounds.Finished, d.worker = 1000, d.open()
	d.run(command.OpQueue, &command.QueueSettings{Queue: "q"})
	d.run(command.OpOverrideQueue, &command.OverrideQueue{Queue: "q", PerKey: perKey, Set: command.SetPerKey})
	d.run(command.OpWant, &command.Want{Queue: "q", N: 1 << 40})
	return d
}

func (d *keyDriver) run(op command.Op, body command.Message) {
	a := d.step(d.clock)
	if res := d.Execute(a, d.worker, op, new(codec.Reader(command.Encode(body), 0))); res.Code != command.OK {
		d.tb.Fatalf("%v %s", res.Code, res.Body)
	}
	d.Settle(a)
}

func (d *keyDriver) pass(ns uint64) {
	to := d.clock + ns
	for at, some := d.Next(); some && at <= to; at, some = d.Next() {
		d.clock = max(d.clock, at)
		d.Due(d.step(d.clock))
	}
	d.clock = to
}

func (d *keyDriver) put(key string, n int) {
	specs := make([]command.TaskSpec, n)
	for i := range specs {
		specs[i].FairKey = key
	}
	d.run(command.OpSubmit, &command.Submit{Queue: "q", Tasks: specs})
}

// replaceRunning finishes all claims and submits a task of the same key for each. It returns their number.
func (d *keyDriver) replaceRunning() int {
	var ends []command.End
	var specs []command.TaskSpec
	for x := range d.Table.worker(d.worker.ID, "q").claimed() {
		ends = append(ends, command.End{ID: x.id, Claim: x.claim, How: command.EndDone})
		specs = append(specs, command.TaskSpec{FairKey: x.fairKey()})
	}
	d.run(command.OpFinish, &command.Finish{Queue: "q", Ends: ends})
	d.run(command.OpSubmit, &command.Submit{Queue: "q", Tasks: specs})
	return len(ends)
}

// compareKeys reports the time of a task's submit, assignment and end beside 10 and 100,000 keys, in alternating rounds.
func compareKeys(b *testing.B, prepare func(keys int) (round func() int)) {
	rounds := [2]func() int{prepare(10), prepare(100_000)}
	var took [2]time.Duration
	var tasks [2]int
	for b.Loop() {
		for i, round := range rounds {
			began := time.Now()
			for range 200 {
				tasks[i] += round()
			}
			took[i] += time.Since(began)
		}
	}

	few, many := float64(took[0])/float64(tasks[0]), float64(took[1])/float64(tasks[1])
	b.ReportMetric(few, "ns/task-of-10")
	b.ReportMetric(many, "ns/task-of-100000")
	b.ReportMetric(many/few, "ratio")
}

func BenchmarkAnOpenKeyBesidePausedOnes(b *testing.B) {
	compareKeys(b, func(keys int) func() int {
		d := newKeyDriver(b, command.PerKeySettings{})
		for i := range keys {
			key := fmt.Sprint("key", i)
			d.run(command.OpControlKey, &command.ControlKey{Queue: "q", Key: key, Action: command.KeyActionPause, For: 3600 * second})
			d.put(key, 2)
		}
		d.put("open", 50)
		return d.replaceRunning
	})
}

func BenchmarkKeysAtTheirRate(b *testing.B) {
	const every = 100_000 // ns between two starts in the queue
	compareKeys(b, func(keys int) func() int {
		d := newKeyDriver(b, command.PerKeySettings{Every: uint64(keys) * every})
		for i := range keys {
			d.pass(every)
			d.put(fmt.Sprint("key", i), max(2, 100/keys))
			d.replaceRunning()
		}
		return func() int {
			d.pass(50 * every)
			return d.replaceRunning()
		}
	})
}

// BenchmarkHeapOfAKey compares the heap of an overridden key with the estimate that counts against the memory limit.
func BenchmarkHeapOfAKey(b *testing.B) {
	const keys = 100_000
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}

	for b.Loop() {
		d := newKeyDriver(b, command.PerKeySettings{})
		before := heap()
		for i := range keys {
			own := command.KeyOverride{Set: command.SetMaxPerKey, MaxRunning: 1}
			d.run(command.OpControlKey, &command.ControlKey{Queue: "q", Key: fmt.Sprintf("tenant/%09d", i), Action: command.KeyActionOverride, Override: own})
		}
		used := heap() - before
		b.ReportMetric(used/keys, "B/key")
		b.ReportMetric(used/float64(d.fairKeys.Memory()), "of-estimate")
	}
}
