package stuck

import (
	"slices"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/machine"
)

const (
	// Interval is the time between two observations.
	Interval = 30 * time.Second

	patience    = 8 * time.Minute // leaves time for an alert within ten minutes
	slowTask    = 5 * time.Minute // an attempt or a rate limit of this length explains why nothing finishes
	slowestTask = 2 * time.Hour   // but not for ever, because the handler may hang or wait for room

	smallBytes   = 64 << 10
	notableShare = 128 // a smaller fraction of the limit does not speak for the cluster
)

// Detector follows one full cluster. The zero value is ready.
type Detector struct {
	now      time.Duration // for which the cluster has been observed as full
	moved    time.Duration // when memory outside tasks was last freed for good
	renewed  time.Duration // when records that expire soon were last added or extended
	clearing time.Duration // when a queue last worked off a backlog that gets no new tasks
	sourced  time.Duration // when new tasks could last have come from producers, or from a first stage that advances
	lasting  level         // of the memory outside tasks, without the keys that expire soon
	expiring countdown
	queues   map[string]queue
}

// queue is the last observation of a queue, with the times of its last changes.
type queue struct {
	machine.QueueOccupancy
	finished  time.Duration // a task succeeded or was removed
	worked    time.Duration // likewise, or the queue was merely slow
	attempted time.Duration // 0 if no attempt was seen
	refused   time.Duration // 0 if no attempt was seen to end with a refusal
	snoozed   time.Duration // 0 if no handler was seen to snooze
	refilled  time.Duration // it got new tasks
	purged    time.Duration // the dead tasks became fewer
}

// Observe is called at each [Interval] in which the cluster has a leader, with nil if it has room. It
// returns nil unless the cluster is stuck.
func (d *Detector) Observe(o *machine.Occupancy) *Report {
	if o == nil {
		*d = Detector{}
		return nil
	}

	d.now += Interval
	if d.queues == nil {
		d.moved = d.now
	}
	if d.queues == nil || !o.RefusesFanOuts {
		d.sourced = d.now
	}
	d.followQueues(o)
	d.followData(o)

	memory := d.divide(o)
	if !d.recent(d.sourced) && slices.ContainsFunc(memory.idle, d.mayRepeatSubmits) {
		memory.moving = 0 // what finishes is only submitted again
	}

	switch {
	case d.recent(d.moved), memory.moving >= min(o.Excess, o.Limit/notableShare):
		return nil
	case memory.moving+memory.timed >= max(o.Excess, backlogBytes(memory.idle)): // a cache or reminders must not hide a larger backlog
		return nil
	}
	return &Report{Limit: o.Limit, Stored: o.Stored, Holders: mainHolders(memory.idle, o)}
}

func (d *Detector) recent(at time.Duration) bool { return at != 0 && d.now-at < patience }

func (d *Detector) followQueues(o *machine.Occupancy) {
	next := make(map[string]queue, len(o.Queues))
	for name, is := range o.Queues {
		q, known := d.queues[name]
		if !known {
			q = queue{QueueOccupancy: is, finished: d.now, worked: d.now, refilled: d.now}
		}
		was := q.QueueOccupancy
		q.QueueOccupancy = is

		succeeded := is.Succeeded > was.Succeeded
		tasks, tasksBefore := is.Unfinished+is.Dead, was.Unfinished+was.Dead // a task that dies keeps its memory
		if succeeded || tasks < tasksBefore {
			q.finished, q.worked = d.now, d.now
		}
		if (isSlow(name, o) || is.Saves > was.Saves) && d.now-q.finished < slowestTask {
			q.worked = d.now
		}
		if is.Refusals > was.Refusals {
			q.refused = d.now
		}
		if is.Snoozes > was.Snoozes {
			q.snoozed = d.now
		}
		if is.Running > 0 || is.LastReturned > was.LastReturned {
			q.attempted = d.now
		}
		if is.Dead < was.Dead {
			q.purged = d.now
		}

		// A queue that keeps getting new tasks proves little, because handlers that are refused halfway
		// through a loop may repeat their first submits in every attempt.
		if is.Succeeded+tasks > was.Succeeded+tasksBefore {
			q.refilled = d.now
		}
		if q.worked == d.now && d.now-q.refilled >= patience/2 {
			d.sourced = d.now
			if succeeded && is.Bytes-is.DeferredBytes >= smallBytes {
				d.clearing = d.now
			}
		}
		next[name] = q
	}
	d.queues = next
}

// isSlow reports whether a long attempt or a low rate explains that a queue finishes nothing.
func isSlow(name string, o *machine.Occupancy) bool {
	if o.RefusesSteps && strings.HasPrefix(name, machine.SagaPrefix) {
		return false // a run keeps its worker while it waits for room
	}
	q := o.Queues[name]
	return !q.Paused && max(q.OldestRunning, q.StartInterval) >= slowTask
}
