package executor

import (
	"slices"
	"time"
)

// deadlineMargin is how long before a task's deadline its batch starts, if there is that much time.
const deadlineMargin = time.Second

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
	if x.runsAlone(first) {
		return jobs
	}
	due := time.Now().Add(w.pool.batch.Wait)
	timer := time.NewTimer(w.pool.batch.Wait)
	defer timer.Stop()
	w.due = timer.C
	defer func() { w.due, w.overdue = nil, false }()
	for j := first; len(jobs) < size; jobs = append(jobs, j) {
		w.weigh(size, len(jobs))
		if j.Deadline != 0 {
			left := time.Until(time.Unix(0, j.Deadline))
			if wait := left - min(left/2, deadlineMargin); wait < time.Until(due) {
				due = time.Now().Add(wait)
				timer.Reset(wait)
			}
		}
		var ready [1]*Job
		if x.Pull(ready[:]) > 0 { // it joins even a batch that is due
			j = ready[0]
		} else if j = w.next(); j == nil {
			break
		}
		if x.runsAlone(j) {
			x.inbox.unshift(j)
			x.wake()
			x.watch()
			break
		}
	}
	return jobs
}

// runsAlone reports whether a job must be a batch of its own, because only then does its next failure
// point at it. That applies after two lost workers, while an earlier attempt hangs, and to the last retry.
func (x *Executor) runsAlone(j *Job) bool {
	lost, last := j.Attempt-1-j.Failed, j.Failed > 0 && int(j.Failed)+1 >= j.EffectiveLimits(&x.Options).Attempts
	return lost >= 2 && !cleared(j) || last || x.HungHandlers(j.ID) > 0
}

// cleared reports whether the job's owner knows that its lost workers no longer count, as after outages.
func cleared(j *Job) bool {
	o, ok := j.Owner.(interface{ Cleared(*Job) bool })
	return ok && o.Cleared(j)
}
