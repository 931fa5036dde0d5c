package volatile

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/seam/queuehost"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
	"github.com/clatter-go/clatter/workqueue/internal/peermsg"
	"github.com/clatter-go/clatter/workqueue/internal/steal"
)

// lane is what the origin of tasks knows of one thief. Tasks change hands in one act
// of the origin, under lane.mu and then the shard's: there is no third party and no
// second phase (research on other systems' stealing found most of its bugs there).
//
// A chunk is on its way until the thief's next ask acknowledges it. If that ask does
// not, the answer was lost, and the thief will never take it: the chunk is taken
// back, unstarted.
type lane struct {
	peer string

	mu     sync.Mutex // guards what follows
	boot   uint64     // of the thief that has the tasks
	era    uint64     // of the thief: what it was given in an earlier one it has forgotten
	seen   bool       // membership has shown it alive
	gone   bool       // and then dead
	over   bool       // it is in no map any more
	since  time.Time  // when this boot of it first asked
	ask    uint64     // the last one answered
	answer []byte     // to it: a copy of the ask gets a copy of the answer
	seq    uint64     // of the last chunk
	chunk  []*record  // the last chunk, while it is not acknowledged
	out    map[uint64]*record
	taken  int // tasks that it was ever given

	suspect      *record // the task on probation, or nil
	probationEnd time.Time

	recalls   []uint64 // claims of cancelled tasks that it is to be told of
	recalling bool     // sendRecalls runs

	jobs    []*executor.Job // room for handOver
	parcels []peermsg.Task  // likewise
}

func (v *Queue) lane(peer string) *lane {
	v.mu.Lock()
	defer v.mu.Unlock()
	l := v.lanes[peer]
	if l == nil {
		l = &lane{peer: peer, out: map[uint64]*record{}}
		v.lanes[peer] = l
	}
	return l
}

// give answers a thief's ask.
func (v *Queue) give(from string, boot uint64, m *peermsg.StealRequest) []byte {
	// One lock a thief: what one thief is given never waits for another one.
	l := v.lane(from)
	// What is handed out on a lane that judge has forgotten in between would never be settled.
	for l.mu.Lock(); l.over; l.mu.Lock() {
		l.mu.Unlock()
		l = v.lane(from)
	}
	defer l.mu.Unlock()
	if boot < l.boot || boot == l.boot && m.Epoch < l.era {
		return nil // from before a restart that we know of
	}
	// A new start of the thief has nothing of what the old one had.
	if boot > l.boot {
		v.lost(l, thiefRestarted)
		l.boot, l.seen, l.gone, l.since = boot, false, false, time.Now()
		l.begin(m)
	}
	// It took us for dead for so long that it has forgotten what it had of us.
	if m.Epoch > l.era {
		v.lost(l, thiefForgot)
		l.begin(m)
	}
	// What a dead thief still had on its way must not get it a task, which would be taken for
	// what killed it.
	if l.gone {
		return nil
	}
	// A late copy. The last answer is given again, because it may be the one that was lost; an
	// older one was superseded by it.
	if m.Seq <= l.ask {
		if m.Seq == l.ask {
			return l.answer
		}
		return nil
	}
	// The thief has not got the last chunk and, since it asks again, never will: its transport
	// has given that answer up. So nobody can have started it.
	if m.Ack < l.seq {
		v.takeBack(l)
	}
	v.reviewProbation(l)
	clear(l.chunk)
	l.ask, l.chunk = m.Seq, l.chunk[:0]
	answer := peermsg.StealResponse{Instance: v.engine.Instance, Tasks: v.handOver(l, m.Want)}
	if len(answer.Tasks) == 0 && m.Want > 0 {
		v.engine.lifelines.Remember(v.Name, from)
		answer.Tasks = v.handOver(l, m.Want) // what came before it was remembered was told to nobody
	}
	if len(answer.Tasks) > 0 {
		l.seq++
	}
	answer.Seq, answer.Left = l.seq, int(max(v.Local.Load()+v.aside.n.Load(), 0))
	l.answer = peermsg.Encode(&answer)
	clear(answer.Tasks) // or the next answer's room would keep their payloads
	return l.answer
}

// begin begins a new era of the lane. Chunks are counted on from what the thief has seen, or it
// would acknowledge some that are still to come.
func (l *lane) begin(m *peermsg.StealRequest) { l.era, l.ask, l.seq = m.Epoch, 0, m.Ack }

// handOver makes ready tasks the thief's. The lane is locked.
func (v *Queue) handOver(l *lane, want int) (tasks []peermsg.Task) {
	tasks = v.handOverDeclined(l, want)
	// Who gets nothing takes it that there is nothing, and does not ask again for long. So all are
	// looked at: there may be some behind those that were cancelled, or that are suspects.
	for left, looked := int(v.Local.Load()), 1; left > 0 && looked > 0 && len(tasks) == 0; left -= looked {
		tasks, looked = v.half(l, want)
	}
	return tasks
}

// half takes half of the ready tasks off the executor and makes them the thief's, but for those that
// it cannot have. It returns at how many it has looked.
func (v *Queue) half(l *lane, want int) (tasks []peermsg.Task, looked int) {
	own := int(v.Local.Load())
	// Half of what is here, rounded up: a single task that waits is worth giving too. Halving is
	// what makes a few rounds of stealing spread any number of tasks (Blumofe and Leiserson
	// 1999 steal one; half serves better where a steal costs a round trip).
	n := min(want, own-own/2, peermsg.MaxBatch)
	if n <= 0 {
		return nil, 0
	}
	l.jobs = slices.Grow(l.jobs[:0], n)
	buf := l.jobs[:n]
	defer clear(buf)
	buf = buf[:v.Pull(buf)]
	tasks, l.chunk = l.parcels[:0], l.chunk[:0]
	defer func() { l.parcels = tasks }()
	now := time.Now()
	size := 0
	for i, j := range buf {
		if recordOf(j) == nil { // stolen itself: not ours to give
			v.putBack(buf[i : i+1])
			continue
		}
		// The bytes bound how long a small task has to wait for large ones that travel with it.
		if len(tasks) > 0 && size+len(j.Payload) > peermsg.MaxBatchBytes {
			v.putBack(buf[i:])
			break
		}
		p, given, alone := v.assign(l, j, now, len(tasks) > 0)
		// A suspect that cannot go alone now stays for the next thief, or for a worker here.
		if alone && !given {
			v.putBack(buf[i : i+1])
			continue
		}
		v.Local.Add(-1)
		if !given {
			continue
		}
		size += j.Size()
		tasks = append(tasks, p)
		if alone {
			v.putBack(buf[i+1:])
			break
		}
	}
	return tasks, len(buf)
}

// putBack returns jobs to the executor. While they were in hand the last worker may have gone, who
// gives back only what he finds.
func (v *Queue) putBack(jobs []*executor.Job) {
	for _, j := range jobs {
		if recordOf(j) == nil {
			v.AddForeign(j)
			continue
		}
		v.Add(j)
	}
}

// assign hands one task to the thief, if it is still to be run. A suspect goes alone, and no task that has
// lost a worker follows during its probation, so that a further loss points at one task.
func (v *Queue) assign(l *lane, j *executor.Job, now time.Time, company bool) (p peermsg.Task, given, alone bool) {
	sh := v.shard(j.Number)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := recordOf(j)
	if r.job != j || r.state != isReady {
		return p, false, false // cancelled
	}
	if r.suspect && company || r.lost && l.suspect != nil {
		return p, false, true
	}
	var left time.Duration
	if j.Deadline != 0 {
		if left = time.Duration(j.Deadline - now.UnixNano()); left <= 0 {
			v.lapse(sh, r)
			return p, false, false
		}
	}
	sh.move(r, isAway)
	r.lane, r.claim = l, v.claimed.Add(1)
	l.out[r.number] = r
	if r.lost {
		v.noteHandOver(sh, r, now)
	}
	l.taken++
	l.chunk = append(l.chunk, r)
	return peermsg.Task{
		Number: r.number, Claim: r.claim, Attempt: int(j.Attempt), Failed: int(j.Failed), Limits: j.OwnLimits(),
		Submitted: uint64(j.Submitted), Left: left, Checkpoint: j.Checkpoint, Payload: j.Payload, Carry: j.Carry,
	}, true, r.suspect
}

// takeBack returns a chunk that did not arrive; its tasks have not been started. The lane is
// locked.
func (v *Queue) takeBack(l *lane) {
	for _, r := range l.chunk {
		if l.out[r.number] != r {
			continue
		}
		delete(l.out, r.number)
		sh := v.shard(r.number)
		sh.mu.Lock()
		var next *executor.Job
		if r.lane == l {
			next = v.again(sh, r, r.job, isReady, 0)
		}
		sh.mu.Unlock()
		if next != nil {
			v.place(next)
		}
	}
	l.chunk = nil
}

// settle takes a report of ends. What is not under the current claim changes nothing (T1).
func (v *Queue) settle(from string, m *peermsg.Report) {
	v.mu.Lock()
	l := v.lanes[from]
	v.mu.Unlock()
	if l == nil {
		return // forgotten, and its tasks were run again
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range m.Ends {
		e := &m.Ends[i]
		r := l.out[e.Number]
		if r == nil {
			continue
		}
		sh := v.shard(e.Number)
		sh.mu.Lock()
		var next *executor.Job
		if r.lane == l && r.claim == e.Claim {
			next = v.conclude(sh, r, e.Outcome.Clone(), from)
		}
		gone := r.lane != l
		sh.mu.Unlock()
		if gone {
			delete(l.out, e.Number) // by this end, or cancelled meanwhile
		}
		if next != nil {
			v.place(next)
		}
	}
	v.surplus() // the thief may have a suspect again
}

// judge ends the lane of a thief that membership declares dead, or sees with a new boot. It
// returns how long until the lane is to be judged again.
func (v *Queue) judge(l *lane, p queuehost.Peer, known bool, now time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.over { // the thief may have another one by now
		return steal.ReviewInterval
	}
	switch left := l.since.Add(steal.GracePeriod).Sub(now); {
	case known && p.Alive && p.Boot == l.boot:
		l.seen, l.gone = true, false
		return steal.ReviewInterval
	// It found us before membership saw it, or its restart. If it has died since, nobody will ever
	// say so.
	case !l.gone && left > 0 && (known && p.Boot < l.boot || !known && !l.seen):
		return left
	}
	v.lost(l, thiefAbsent)
	l.seen, l.gone = false, true
	// While its name is known the lane refuses what it may still have sent.
	if !known {
		v.mu.Lock()
		delete(v.lanes, l.peer)
		v.mu.Unlock()
		l.over = true
	}
	return steal.ReviewInterval
}

// recall tells the thief that tasks which it has were cancelled: by their claims, many at once.
func (v *Queue) recall(l *lane, claim uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.gone {
		return
	}
	l.recalls = append(l.recalls, claim)
	if !l.recalling {
		l.recalling = v.engine.Go(func() { v.sendRecalls(l) })
	}
}

// sendRecalls goes on until the thief has heard all, or is dead.
func (v *Queue) sendRecalls(l *lane) {
	for pause := steal.RetryDelay; ; {
		l.mu.Lock()
		claims := slices.Clone(l.recalls[:min(len(l.recalls), steal.MaxCancelled)])
		if l.gone || len(claims) == 0 {
			l.recalls, l.recalling = nil, false
			l.mu.Unlock()
			return
		}
		l.mu.Unlock()
		ctx, cancel := v.engine.RequestContext(v.engine.Ctx, steal.RequestTimeout)
		_, err := v.engine.Peers.Call(ctx, l.peer, peermsg.MethodCancel, peermsg.Encode(&peermsg.Cancel{Queue: v.Name, Instance: v.engine.Instance, Claims: claims}))
		cancel()
		if err != nil {
			if !v.engine.Sleep(pause) {
				return
			}
			pause = min(2*pause, time.Second)
			continue
		}
		pause = steal.RetryDelay
		l.mu.Lock()
		l.recalls = l.recalls[len(claims):]
		l.mu.Unlock()
	}
}

// ReviewPeers takes back the tasks of thieves that are gone, and returns how long until it is due again.
func (v *Queue) ReviewPeers(peers map[string]queuehost.Peer, now time.Time) time.Duration {
	v.forget()
	wait := steal.ReviewInterval
	v.mu.Lock()
	lanes := slices.Collect(maps.Values(v.lanes))
	v.mu.Unlock()
	for _, l := range lanes {
		p, known := peers[l.peer]
		wait = min(wait, v.judge(l, p, known, now))
	}
	v.reviewAbsences(peers)
	return wait
}
