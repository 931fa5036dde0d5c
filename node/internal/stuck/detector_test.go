package stuck

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/machine"
)

const mib = 1 << 20

type queues = map[string]machine.QueueOccupancy

// history returns the state of a cluster in the given minute.
type history func(minute uint64) machine.Occupancy

// replay returns how long a cluster of 64 MiB is stuck within a span, and the last report.
func replay(d *Detector, span time.Duration, at history) (stuck time.Duration, last *Report) {
	for now := time.Duration(0); now < span; now += Interval {
		o := at(uint64(now / time.Minute))
		o.Limit, o.Stored = 64*mib, o.Stored+o.Keys+o.Runs["s"]+o.FinishedRuns["s"]
		o.Stored += o.Windows["q"]
		o.Clock = time.Hour + now
		for _, q := range o.Queues {
			o.Stored += q.Bytes + q.DeadBytes
		}
		o.Excess = o.Stored - 45*mib

		if last = d.Observe(&o); last != nil {
			stuck += Interval
		}
	}
	return stuck, last
}

func always(o machine.Occupancy) history { return func(uint64) machine.Occupancy { return o } }

func only(q machine.QueueOccupancy) machine.Occupancy {
	q.Bytes = 49 * mib
	return machine.Occupancy{Queues: queues{"q": q}}
}

func longStep(refused bool) history {
	return always(machine.Occupancy{
		RefusesSteps: refused, Runs: map[string]int64{"s": 49 * mib},
		Queues: queues{"clatter.saga/s": {Running: 1, OldestRunning: time.Hour}},
	})
}

// refilled is a large queue that finishes tasks and gets as many new ones, beside one whose attempts finish nothing.
func refilled(refusesFanOuts bool, savesPerMinute uint64) history {
	return func(m uint64) machine.Occupancy {
		return machine.Occupancy{RefusesFanOuts: refusesFanOuts, Queues: queues{
			"mail":     {Bytes: 48 * mib, Unfinished: 1000, Succeeded: m},
			"loops":    {Bytes: mib, Running: 1, Refusals: 9 * m},
			"campaign": {Bytes: 400, Running: 1, Saves: m * savesPerMinute},
		}}
	}
}

func TestAClusterThatDrainsSlowlyIsNeverStuck(t *testing.T) {
	for name, at := range map[string]history{
		"a task in seven minutes": func(m uint64) machine.Occupancy { return only(machine.QueueOccupancy{Succeeded: m / 7}) },
		"tasks are being purged":  func(m uint64) machine.Occupancy { return only(machine.QueueOccupancy{Unfinished: 1000 - m}) },
		"handlers of half an hour": func(m uint64) machine.Occupancy {
			return only(machine.QueueOccupancy{Succeeded: m / 30, OldestRunning: time.Duration(m%30) * time.Minute})
		},
		"an hourly rate":         always(only(machine.QueueOccupancy{StartInterval: time.Hour})),
		"a long saga step":       longStep(false),
		"tasks save checkpoints": func(m uint64) machine.Occupancy { return only(machine.QueueOccupancy{Saves: m / 4}) },
		"reminders fall due": func(m uint64) machine.Occupancy {
			return machine.Occupancy{Queues: queues{"today": {Bytes: 9 * mib, DeferredBytes: 9 * mib, Succeeded: m / 5}, "tomorrow": {Bytes: 40 * mib}}}
		},
		"each parent waits for the children of the last": func(m uint64) machine.Occupancy {
			o := only(machine.QueueOccupancy{Running: 1, Succeeded: m / 30})
			o.Queues["children"] = machine.QueueOccupancy{Bytes: 70 << 10, Unfinished: 40 - m%30, Succeeded: m}
			return o
		},
		"producers refill a queue": refilled(false, 0),
		"a fan-out with a cursor":  refilled(true, 1),
		"keys are being deleted":   func(m uint64) machine.Occupancy { return machine.Occupancy{Keys: 49*mib - int64(m)*20_000} },
		"keys expire soon":         always(machine.Occupancy{Keys: 49 * mib, Expiring: 20 * mib}),
	} {
		t.Run(name, func(t *testing.T) {
			stuck, _ := replay(new(Detector), 100*time.Minute, at)
			require.Zero(t, stuck)
		})
	}
}

func TestAStuckClusterIsReportedWithItsHolders(t *testing.T) {
	for want, at := range map[string]history{
		`Queue "q" holds 49.0 MiB, and is paused.`:                                 always(only(machine.QueueOccupancy{Paused: true, StartInterval: time.Hour})),
		`Queue "q" holds 49.0 MiB, and all its work waits for a time or an event.`: always(only(machine.QueueOccupancy{})),
		`Queue "loops" holds 1.0 MiB, and its attempts finish nothing.`:            refilled(true, 0),
		`Saga "s" holds 49.0 MiB, and its attempts finish nothing.`:                longStep(true),

		`Queue "q" holds 49.0 MiB, and its attempts finish nothing.`: func(m uint64) machine.Occupancy {
			o := only(machine.QueueOccupancy{Running: 4, Unfinished: 1000 - m, Dead: m, StartInterval: time.Second})
			o.Queues["reminders"] = machine.QueueOccupancy{Bytes: 5 * mib, DeferredBytes: 5 * mib, Unfinished: 500 - m, Succeeded: m}
			o.Queues["repeated children"] = machine.QueueOccupancy{Bytes: 70 << 10, Unfinished: 9, Succeeded: m}
			o.Queues["ticks"] = machine.QueueOccupancy{Bytes: 400, Unfinished: 1, Succeeded: m}
			o.Keys = int64(m%2) * 100_000
			return o
		},
		`Queue "a\n\x1b" holds 40.0 MiB, and no worker starts its tasks. Keys hold 9.0 MiB.`: always(machine.Occupancy{
			Keys: 9 * mib, Expiring: 9 * mib, Queues: queues{"a\n\x1b": {Bytes: 40 * mib, Ready: 1}},
		}),
		`Queue "q" holds 49.0 MiB, and no worker starts its tasks.`: func(m uint64) machine.Occupancy {
			o := only(machine.QueueOccupancy{Ready: 1})
			o.Queues["small"] = machine.QueueOccupancy{Bytes: 200 << 10, Unfinished: 500 - m, Succeeded: m}
			return o
		},
		`Queue "q" holds 49.0 MiB, and its attempts finish nothing. Queue "next" holds 0.1 MiB, and is paused.`: always(machine.Occupancy{
			Queues: queues{"q": {Bytes: 49 * mib, Running: 1}, "next": {Bytes: 70 << 10, Paused: true}},
		}),
		`Keys hold 44.0 MiB.`: always(machine.Occupancy{Keys: 44 * mib, Queues: queues{"reminders": {Bytes: 5 * mib}}}),
		`The dead tasks of queue "q" hold 49.0 MiB.`: func(m uint64) machine.Occupancy {
			return machine.Occupancy{Queues: queues{"q": {Bytes: 400, DeadBytes: 49 * mib, Succeeded: m}, "idle": {Bytes: mib, Ready: 1}}}
		},

		`The finished runs of saga "s" hold 49.0 MiB.`: always(machine.Occupancy{FinishedRuns: map[string]int64{"s": 49 * mib}}),

		`Other records, such as counters, locks and limiter keys, hold 49.0 MiB.`: always(machine.Occupancy{Stored: 49 * mib}),
	} {
		t.Run(want, func(t *testing.T) {
			stuck, last := replay(new(Detector), time.Hour, at)
			require.Equal(t, 52*time.Minute, stuck)
			require.Equal(t, want, last.String())
		})
	}
}

func TestAnEndlessAttemptDoesNotHideAStuckClusterForEver(t *testing.T) {
	_, last := replay(new(Detector), 130*time.Minute, longStep(false))
	require.NotNil(t, last)
}

func TestProgressOrRoomEndsAReport(t *testing.T) {
	var d Detector
	_, last := replay(&d, time.Hour, always(only(machine.QueueOccupancy{})))
	require.NotNil(t, last)

	oneDone := always(only(machine.QueueOccupancy{Succeeded: 1}))
	stuck, _ := replay(&d, patience+time.Minute, oneDone)
	require.Equal(t, time.Minute, stuck)

	require.Nil(t, d.Observe(nil))
	stuck, _ = replay(&d, patience, oneDone)
	require.Zero(t, stuck)
}
