package workqueue

import (
	"context"
	"time"
)

// outgoing is an end that its origin is to be told.
type outgoing struct {
	start uint64
	ended
}

// end queues the end of an attempt for the origin of the task.
func (o *origin) end(j *job, d verdict) {
	t := o.thief
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.over {
		return
	}
	o.outbox.push(outgoing{j.start, ended{j.number, uint64(j.claim), d}})
	// Kept, since the verdict of death may be withdrawn, but Leave does not wait for the dead.
	if o.gone {
		return
	}
	t.unsent.Add(1)
	o.report()
}

// report sees to it that the outbox is sent. The origin is locked.
func (o *origin) report() {
	if !o.sending && o.outbox.len() > 0 {
		o.sending = o.thief.engine.run(o.send)
	}
}

const (
	reportEnds  = 512
	reportBytes = 512 << 10
)

// send reports ends, one message after the other, until there are no more: what
// ends while one is on its way goes with the next. An origin that is dead is told nothing.
func (o *origin) send() {
	e := o.thief.engine
	m := report{queue: o.thief.queue.queue}
	for pause := settleAfter; ; {
		if !o.batch(&m) {
			return
		}
		// Sent again until it is acknowledged: the origin counts the first copy and ignores the rest.
		ctx, cancel := context.WithTimeout(e.ctx, askTimeout)
		_, err := e.peers.Call(ctx, o.name, methodDone, pack(&m))
		cancel()
		if err == nil {
			o.told(len(m.ends))
			pause = settleAfter
			continue
		}
		if !e.sleep(pause) {
			return
		}
		pause = min(2*pause, time.Second)
	}
}

// batch puts the ends that go next into m; they stay in the outbox until they are told.
func (o *origin) batch(m *report) (some bool) {
	clear(m.ends)
	m.ends = m.ends[:0]
	o.mu.Lock()
	defer o.mu.Unlock()
	all := o.outbox.list()
	if len(all) == 0 || o.gone {
		o.sending = false
		return false
	}
	m.start = all[0].start
	size := 0
	for i := range all {
		e := &all[i]
		if size += len(e.result) + len(e.checkpoint) + len(e.err); i == reportEnds || e.start != m.start || size > reportBytes && i > 0 {
			break
		}
		m.ends = append(m.ends, e.ended)
	}
	return true
}

// told drops the first n ends of the outbox, unless they are forgotten already.
func (o *origin) told(n int) {
	o.mu.Lock()
	if o.over {
		n = 0
	}
	full := o.outbox.len() > maxOutbox
	o.outbox.drop(n)
	full = full && o.outbox.len() <= maxOutbox
	if o.gone {
		n = 0 // nobody counts on them any more
	}
	o.mu.Unlock()
	o.thief.settled(n, full)
}

// settled counts ends that their origins know, or never will. Who did not ask because its
// reports were stuck may ask again.
func (t *thief) settled(n int, unstuck bool) {
	if unstuck {
		t.wake()
	}
	if n == 0 || t.unsent.Add(-int64(n)) > 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.sent != nil {
		close(t.sent)
		t.sent = nil
	}
}

// hold keeps reported from returning until release is called.
func (t *thief) hold() { t.unsent.Add(1) }

// release undoes hold.
func (t *thief) release() { t.settled(1, false) }

// mourning is how long a node that was declared dead may come back and has lost nothing, as a
// process does that only stood still. Membership has as long to show a node that has found us
// before it did.
const mourning = time.Minute

// judge tells what becomes of an origin by what membership says of it. over: it is to be
// forgotten. wait is how long until it must be judged again.
func (o *origin) judge(p Peer, known bool, now time.Time) (over bool, wait time.Duration) {
	o.mu.Lock()
	settled := 0
	wait = lookAgain
	switch {
	// Also with a new boot: its engine says by its start whose tasks it knows, and may have given us
	// some before membership told of it.
	case known && p.Alive && !o.over:
		if o.gone {
			o.thief.unsent.Add(int64(o.outbox.len()))
			o.rest, o.gone = time.Time{}, false
			o.report()
			o.thief.wake()
		}
		o.seen = true
	case known && p.Alive, !known && o.seen: // we have forgotten what we had of it, or it has left
		settled, over = o.forget(), true
	default: // dead, or it found us before membership saw it
		if known && !o.gone {
			settled, o.gone, o.since = o.outbox.len(), true, now
			o.left, o.line = 0, time.Time{}
		}
		if left := o.since.Add(mourning).Sub(now); left > 0 {
			wait = left
			break
		}
		settled += o.forget()
		over = !known
	}
	o.mu.Unlock()
	o.thief.settled(settled, false)
	return over, wait
}

// forget drops what the origin is owed, and returns how many of that were counted. The origin is
// locked.
func (o *origin) forget() (n int) {
	if !o.gone {
		n = o.outbox.len()
	}
	o.outbox, o.over = fifo[outgoing]{}, true
	return n
}

// judge lets membership judge an origin, and returns how long until it is to be judged again.
func (t *thief) judge(o *origin, p Peer, known bool, now time.Time) time.Duration {
	over, wait := o.judge(p, known, now)
	if !over {
		return wait
	}
	t.mu.Lock()
	delete(t.origins, o.name)
	t.mu.Unlock()
	if known {
		// It may wait for tasks that it gave to us and that we have forgotten: the next ask says so.
		next := t.at(o.name)
		next.mu.Lock()
		next.unclear = true
		next.mu.Unlock()
		t.judge(next, p, known, now)
	}
	t.wake()
	return lookAgain
}

// reported waits until every origin knows what became of the tasks that we stole.
func (t *thief) reported(ctx context.Context) error {
	t.mu.Lock()
	if t.unsent.Load() == 0 {
		t.mu.Unlock()
		return nil
	}
	if t.sent == nil {
		t.sent = make(chan struct{})
	}
	sent := t.sent
	t.mu.Unlock()
	select {
	case <-sent:
		return nil
	case <-t.engine.ctx.Done(): // nobody reports any more
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
