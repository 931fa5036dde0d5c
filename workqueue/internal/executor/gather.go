package executor

import (
	"slices"
	"time"
)

// deadlineMargin is how long before a task's deadline its batch starts, if there is that much time.
const deadlineMargin = time.Second

// lostWait limits Batch.Wait for a volatile task that has lost two workers. Only its origin knows whether
// those were outages. If not, the task may be on probation, and has to start well within a second.
const lostWait = 100 * time.Millisecond

// gather waits for the jobs of the next batch, and returns nil when the pool stops. One worker of a
// pool gathers at a time, so that several do not each fill a part of a batch.
func (w *worker) gather() []*Job {
	p, x := w.pool, w.executor
	select {
	case p.gathering <- struct{}{}:
		defer func() { <-p.gathering }()
	case <-p.stopping:
		return nil
	}
	jobs := w.fill()
	if !p.stopped() {
		return jobs
	}
	for _, j := range slices.Backward(jobs) {
		x.inbox.unshift(j)
	}
	x.watch()
	return nil
}

// fill takes jobs until the batch is full or due, or the pool stops.
func (w *worker) fill() []*Job {
	x, size, first := w.executor, w.pool.batch.Size, w.next()
	if first == nil {
		return nil
	}

	jobs := []*Job{first}
	narrowed := w.alone
	w.alone = x.runsAlone(first)
	if w.alone {
		return jobs
	}
	if narrowed {
		w.weigh(size, 1)
		x.Source.Refill()
	}

	due := time.Now().Add(w.pool.batch.Wait)
	timer := time.NewTimer(w.pool.batch.Wait)
	defer timer.Stop()
	w.due = timer.C
	defer func() { w.due, w.overdue = nil, false }()

	for j := first; len(jobs) < size; jobs = append(jobs, j) {
		w.weigh(size, len(jobs))
		if wait := w.longestWait(j); wait < w.pool.batch.Wait && wait < time.Until(due) {
			due = time.Now().Add(wait)
			timer.Reset(wait)
		}

		var ready [1]*Job
		if x.Pull(ready[:]) > 0 { // it joins even a batch that is due
			j = ready[0]
		} else if j = w.next(); j == nil {
			break
		}
		if x.runsAlone(j) {
			return x.fillAround(j, jobs, size)
		}
	}
	return jobs
}

// fillAround completes a batch without waiting, because it has met a job that runs alone. Such jobs stay
// first in line, and the others that are ready join the batch so that they need not be handed back.
func (x *Executor) fillAround(alone *Job, jobs []*Job, size int) []*Job {
	skipped, ready := []*Job{alone}, make([]*Job, size-len(jobs))
	for _, j := range ready[:x.Pull(ready)] {
		if x.runsAlone(j) {
			skipped = append(skipped, j)
		} else {
			jobs = append(jobs, j)
		}
	}
	for _, j := range slices.Backward(skipped) {
		x.inbox.unshift(j)
	}
	x.wake()
	x.watch()
	return jobs
}

// longestWait returns how long a job may wait for its batch to fill.
func (w *worker) longestWait(j *Job) time.Duration {
	wait := w.pool.batch.Wait
	if !w.executor.Options.Durable && lostTwice(j) {
		wait = min(wait, lostWait)
	}
	if j.Deadline != 0 {
		left := time.Until(time.Unix(0, j.Deadline))
		wait = min(wait, left-min(left/2, deadlineMargin))
	}
	return wait
}

func lostTwice(j *Job) bool { return j.Lost() >= 2 }

// runsAlone reports whether a job must be a batch of its own, because only then does its next failure
// point at it. That applies to a durable task after two lost workers, while an earlier attempt hangs, and
// to the last retry.
func (x *Executor) runsAlone(j *Job) bool {
	last := j.Failed > 0 && j.LastAttempt(&x.Options)
	return (x.Options.Durable && lostTwice(j) && !cleared(j)) || last || x.HungHandlers(j.ID) > 0
}

// cleared reports whether the job's lost workers no longer count, as after outages.
func cleared(j *Job) bool { return j.Assigned != nil && j.Assigned.Cleared }
