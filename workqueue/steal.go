package workqueue

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/internal/machine"
)

const (
	lookAhead = 5 * time.Millisecond // of work that is fetched beyond the free workers
	// Nor more than so many batches: one can be under way while the workers have another.
	batchesAhead = 4
)

// hungry is told that the executor runs low, or that the workers changed.
func (v *volatile) hungry() {
	v.low.Store(int64(v.ahead(lookAhead, batchesAhead*v.cfg.Steal.Batch) / 2))
	v.reclaim()
	v.surplus()
	if v.cfg.Steal.Off {
		return
	}
	v.thief.staffed(v.workerCount() > 0)
}

// awaits reports whether the origin is there and waits for the task.
func (o *origin) awaits(j *job) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.recalled) > 0 {
		if _, cancelled := o.recalled[uint64(j.claim)]; cancelled {
			delete(o.recalled, uint64(j.claim))
			return false
		}
	}
	return o.start == j.start && !o.gone && !o.over
}

func (v *volatile) prospects(peers []*origin) ([]*origin, bool) { return peers, true }

func (v *volatile) room() int {
	workers := v.workerCount()
	if workers == 0 || v.engine.isDraining() {
		return 0
	}
	ahead := v.ahead(lookAhead, batchesAhead*v.cfg.Steal.Batch)
	ready := v.ready() + v.thief.coming()
	free := workers + v.former() - int(v.running.Load()) - ready
	if free <= 0 && ready > ahead/2 {
		return 0
	}
	return min(free+ahead, v.cfg.Steal.Batch)
}

func (v *volatile) steal(o *origin, want int) {
	m := o.request(want)
	ctx, cancel := context.WithTimeout(v.engine.ctx, askTimeout)
	raw, err := v.engine.peers.Call(ctx, o.name, methodSteal, pack(&m))
	cancel()
	a := answers.Get().(*stealAnswer)
	if err == nil {
		err = unpack(raw, a)
	}
	jobs := o.answered(a, err, want, time.Now())
	left := a.left
	clear(a.tasks)
	answers.Put(a)
	if len(jobs) > 0 {
		v.thief.lucky()
	}
	v.addChunk(jobs)
	if len(jobs) > 0 && left > 0 { // the rumour goes on to those who wait for us to have work
		v.engine.lifelines.tellOf(v.queue, o.name, left)
	}
}

// request returns the next request for volatile tasks.
func (o *origin) request(want int) stealRequest {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.ask++
	return stealRequest{queue: o.thief.queue.queue, era: o.era, ask: o.ask, ack: o.seq, want: want}
}

// local is false: the origin keeps the records of its tasks.
func (o *origin) local() bool { return false }

// stolen is true for every job of an origin.
func (o *origin) stolen() bool { return true }

// answered takes the answer to an ask.
func (o *origin) answered(a *stealAnswer, err error, want int, now time.Time) (jobs []job) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.asking = false
	if err != nil {
		o.unclear, o.left, o.line = true, 0, time.Time{}
		o.pause = min(max(2*o.pause, settleAfter), time.Second)
		o.rest = now.Add(o.pause)
		return nil
	}
	if o.start != 0 && o.start != a.start {
		o.recalled = nil // its claims count from 1 again
	}
	o.start, o.seq = a.start, a.seq
	if o.unclear {
		o.unclear, o.pause = false, 0
	}
	o.heard(len(a.tasks), a.left, want, now)
	// One piece of memory for all of a chunk: they end soon after each other.
	jobs = make([]job, len(a.tasks))
	names := newNamer(o.name, o.start)
	for i := range a.tasks {
		jobs[i] = o.job(&a.tasks[i], now)
		jobs[i].id = names.id(jobs[i].number)
	}
	return jobs
}

// job counts the deadline from now: the time that was left has travelled, because the clocks of
// two nodes differ.
func (o *origin) job(p *parcel, now time.Time) job {
	j := job{
		number: p.number, claim: machine.Token(p.claim), attempt: int32(p.attempt), failed: int32(p.failed),
		submitted: int64(p.submitted), payload: p.payload, checkpoint: p.checkpoint, carry: p.carry,
		owner: o, start: o.start, own: p.own.kept(),
	}
	if p.left > 0 {
		j.deadline = later(now, p.left)
	}
	return j
}
