package machine

import (
	"iter"

	"github.com/clatter-go/clatter/internal/version"
)

// fields codes the ledger: queues, then workers, then tasks in the order of their
// places, which put themselves at the end of theirs when they are read.
func (t *tasks) fields(k *coder) {
	k.u64((*uint64)(&t.claims))
	list(k, &t.blames)
	if !k.reading {
		t.write(k)
		return
	}
	for n := k.count(0); n > 0 && k.err == nil; n-- {
		t.readQueue(k)
	}
	for n := k.count(0); n > 0 && k.err == nil; n-- {
		t.readOwner(k)
	}
	t.readTasks(k)
	t.readTurns(k)
}

// sortedQueues returns the queues by name. A view sorts them once for all sections.
func (t *tasks) sortedQueues(k *coder) []*queue {
	if k.view != nil && k.view.cache != nil {
		return k.view.cache.([]*queue)
	}
	all := make([]*queue, 0, len(t.queues))
	for _, name := range sortedKeys(t.queues) {
		all = append(all, t.queues[name])
	}
	if k.view != nil {
		k.view.cache = all
	}
	return all
}

func (q *queue) fields(k *coder) {
	q.settings.fields(k)
	writeMap(k, &q.savedUniques, q.uniques, func(k *coder, _ string, u *unique) any { u.fields(k); return nil })
	names := sortedKeys(q.crons)
	k.count(len(names))
	for _, name := range names {
		k.str(&name)
		q.crons[name].fields(k)
	}
	q.state(k)
	k.instant(&q.opens)
}

// state codes what a queue is beside its tasks.
func (q *queue) state(k *coder) {
	k.flag(&q.paused)
	k.instant(&q.onTime)
	k.instant(&q.still)
	k.u64(&q.succeeded)
	k.u64(&q.failed)
	for i := range q.passed {
		k.u8(&q.passed[i])
	}
}

// readQueue reads what queue.fields has written and must change with it. They are two functions,
// unlike those of messages, because what is read goes through take and pace, which keep the sums.
func (t *tasks) readQueue(k *coder) {
	var s QueueSettings
	s.fields(k)
	q := t.queue(s.Queue)
	q.settings = withDefaults(s)
	n := k.count(0)
	for i := 0; i < n && k.err == nil; i++ {
		u := &unique{queue: q}
		if u.fields(k); q.uniques[u.key] != nil {
			k.fail("unique key twice")
			return
		}
		t.take(u)
	}
	n = k.count(0)
	for i := 0; i < n && k.err == nil; i++ {
		var name string
		e := &cron{}
		k.str(&name)
		e.fields(k)
		q.crons[name] = e
	}
	t.crons += uint64(len(q.crons))
	q.state(k)
	opens := uint64(0)
	if k.instant(&opens); opens != 0 {
		t.pace(q, opens)
	}
}

func (u *unique) fields(k *coder) {
	k.str(&u.key)
	k.u64((*uint64)(&u.id))
	if k.realTime(&u.until); k.has(version.Second) {
		u.corrected.fields(k)
	}
}

// readOwner reads what writeOwners has written and must change with it. Claims, their weight and
// suspects come with the tasks.
func (t *tasks) readOwner(k *coder) {
	o := &owner{}
	k.u64((*uint64)(&o.id))
	k.str(&o.node)
	k.u64(&o.boot)
	n := k.count(0)
	for i := 0; i < n && k.err == nil; i++ {
		var name string
		k.str(&name)
		q := t.queues[name]
		if q == nil {
			k.fail("worker of no queue")
			return
		}
		w := o.worker(q)
		k.u64(&w.want)
		strs(k, &w.labels)
		q.index(labelBytes(w.labels))
		if k.has(version.Second) {
			k.u64(&w.reader)
		}
	}
	o.gone = t.sessions.remains.byID[o.id] != nil
	t.owners[o.id] = o
	t.workers += uint64(len(o.workers))
}

// readTurns reads the rings of the hungry: whose turn it is outlives a snapshot.
func (t *tasks) readTurns(k *coder) {
	for _, name := range sortedKeys(t.queues) {
		q := t.queues[name]
		var ids []SessionID
		u64s(k, &ids)
		for _, id := range ids {
			w := t.worker(id, name)
			if w == nil || w.hungry {
				k.fail("turn of no worker")
				return
			}
			q.hungry.push(w)
		}
	}
}

// worker returns nil if the session is no worker of the queue.
func (t *tasks) worker(id SessionID, queue string) *worker {
	o := t.owners[id]
	if o == nil {
		return nil
	}
	if i, found := o.find(queue); found {
		return o.workers[i]
	}
	return nil
}

// all yields every task: by queue, place, and the order within the place.
func (t *tasks) all() iter.Seq[*task] {
	return func(yield func(*task) bool) {
		for l := range t.lists() {
			for x := l.first; x != nil; x = x.mates.next {
				if !yield(x) {
					return
				}
			}
		}
	}
}

// lists yields every list of tasks.
func (t *tasks) lists() iter.Seq[*taskList] {
	return func(yield func(*taskList) bool) {
		for _, name := range sortedKeys(t.queues) {
			for _, l := range t.queues[name].lists() {
				if !yield(l) {
					return
				}
			}
		}
		for _, id := range sortedKeys(t.owners) {
			for _, w := range t.owners[id].workers {
				if !yield(&w.claims) {
					return
				}
			}
		}
		for _, name := range sortedKeys(t.queues) {
			lanes := t.queues[name].lanes
			for _, key := range sortedKeys(lanes) {
				if !yield(&lanes[key].blocked) {
					return
				}
			}
		}
	}
}

func (q *queue) lists() (all []*taskList) {
	for i := range len(q.choosy) + 1 {
		l := q.lineAt(i)
		for p := range l.ready {
			for r := range l.ready[p] {
				all = append(all, &l.ready[p][r])
			}
		}
	}
	all = append(all, q.fair.lists()...)
	return append(all, &q.scheduled, &q.retrying, &q.waiting, &q.finished, &q.letters)
}

// stored is a task as a snapshot has it: with names instead of pointers.
type stored struct {
	task
	extras
	queue, lane string
	session     SessionID
	needs       []string
	soft        bool
	excluded    []uint64
	after       []TaskID
	own         Allowance
	fairKey     string
	untilStart  bool
}

func (x *task) stored() stored {
	s := stored{task: *x, queue: x.queue.settings.Queue, own: x.own()}
	if x.more != nil {
		s.extras = *x.more
	}
	if s.ties != nil {
		s.after, s.fairKey, s.untilStart = s.ties.after, s.ties.fairKey, s.ties.untilStart
		if l := s.ties.line; l != nil {
			s.needs, s.soft, s.excluded = l.needs, l.soft, l.excluded
		}
	}
	if x.lane != nil {
		s.lane = x.lane.key
	}
	if x.owner != nil {
		s.session = x.owner.owner.id
	}
	return s
}

func (s *stored) fields(k *coder) {
	k.u64((*uint64)(&s.id))
	k.str(&s.queue)
	k.str(&s.lane)
	k.u64((*uint64)(&s.session))
	k.u64((*uint64)(&s.claim))
	k.bytes(&s.payload)
	k.i64(&s.submitted)
	k.u32(&s.attempt)
	k.u32(&s.lost)
	k.u8(&s.priority)
	k.u8((*uint8)(&s.rank))
	k.u8((*uint8)(&s.place))
	k.u8(&s.crashes)
	k.realTime(&s.deadline)
	k.realTime(&s.at)
	k.bytes(&s.checkpoint)
	k.bytes(&s.value)
	k.str(&s.err)
	k.str(&s.node)
	strs(k, &s.needs)
	k.flag(&s.soft)
	u64s(k, &s.after)
	s.own.fields(k)
	if k.has(version.Second) && present(k, &s.memo) {
		s.memo.fields(k)
	}
	if k.has(version.Second) {
		k.flag(&s.extras.unconfirmed)
		s.corrected.fields(k)
		u64s(k, &s.excluded)
		k.str(&s.fairKey)
		k.flag(&s.untilStart)
		k.i64(&s.started)
		k.i64(&s.ended)
		if present(k, &s.log) {
			s.log.fields(k)
		}
		if present(k, &s.carried) {
			k.str(s.carried)
		}
	}
}

// readTasks reads what writeTasks has written. Each task goes to the end of its place, so that
// the order there outlives a snapshot. A unique key comes with its queue, since it may outlive its
// task, and is tied to that at the end.
func (t *tasks) readTasks(k *coder) {
	n := k.count(0)
	for i := 0; i < n && k.err == nil; i++ {
		one := coder{reading: true, moved: k.moved, version: k.version}
		k.recycle()
		k.bytes(&one.b)
		var s stored
		if s.fields(&one); one.err != nil {
			k.err = one.err
		} else if !t.restore(&s) {
			k.fail("task out of place")
		}
	}
	t.rejoin(k)
	for _, q := range t.queues {
		for _, u := range q.uniques {
			if x := t.byID.at(u.id); x != nil && x.queue == q && x.extra().unique == nil {
				x.more.unique = u
			} else if x != nil {
				k.fail("unique key of another task")
			}
		}
	}
}

// storedSize is about how many bytes the tasks take in a snapshot.
func (t *tasks) storedSize() int {
	n := uint64(t.byID.n) * storedRoom
	for _, q := range t.queues {
		n += q.pending + q.kept
	}
	return int(n)
}

const storedRoom = 64 // of a task beside its payload

// rejoin ties the tasks that were read to one another, in the order of their submits.
func (t *tasks) rejoin(k *coder) {
	ended := map[TaskID]int{} // places in t.over, from 1
	for i, o := range t.over {
		if y := t.byID.at(o.id); o.how < done || o.how >= places || y != nil && y.place < done {
			k.fail("outcome of an unfinished task")
			return
		}
		ended[o.id] = i + 1
	}
	for x := range t.byID.all() {
		x.queue.all.push(x, inQueue)
		if !x.held() || x.place == dead {
			continue
		}
		for _, after := range x.more.ties.after {
			if i := ended[after]; i > 0 {
				t.over[i-1].next = append(t.over[i-1].next, x)
				continue
			}
			y := t.byID.at(after)
			if y == nil || y.place >= done {
				k.fail("task that waits for nothing")
				return
			}
			y.tie().lead(x)
		}
	}
}

// restore puts a task at the end of its place. It returns false if there is no such place.
func (t *tasks) restore(s *stored) bool {
	q, w := t.queues[s.queue], t.worker(s.session, s.queue)
	to := s.place
	if to == stopping && (len(s.payload)+len(s.checkpoint) > 0 || s.carried != nil) {
		return false // given back when it was cancelled
	}
	if q == nil || to == nowhere || to >= places || s.priority >= priorities || s.rank >= ranks || t.byID.at(s.id) != nil || (w != nil) != to.busy() {
		return false
	}
	x := &task{id: s.id, queue: q, claim: s.claim, submitted: s.submitted, attempt: s.attempt, lost: s.lost, priority: s.priority, rank: s.rank, crashes: s.crashes}
	if len(s.payload) > 0 {
		x.payload = cloned(s.payload)
	}
	if s.deadline != 0 || s.at != 0 || len(s.checkpoint) > 0 || len(s.value) > 0 || s.err != "" || s.node != "" || s.memo != nil || s.extras.unconfirmed ||
		s.started != 0 || s.ended != 0 || s.log != nil || s.carried != nil || s.corrected != 0 || to >= done {
		more := s.extras
		more.checkpoint, more.value = cloned(more.checkpoint), cloned(more.value)
		x.more = &more
	}
	if !t.relane(x, s.lane, to) || !labels(s.needs) || (to == waiting) != (len(s.after) > 0 && to != blocked && to != dead) {
		return false
	}
	if len(s.needs)+len(s.excluded) > 0 {
		q.join(x, &line{needs: s.needs, soft: s.soft, excluded: s.excluded})
	}
	x.allow(s.own)
	x.group(s.fairKey, s.untilStart)
	if len(s.after) > 0 {
		x.tie().after = s.after
	}
	t.byID.add(x)
	t.move(x, to, w)
	switch {
	case to >= done:
		t.keep(x)
		return true
	case to.busy():
		w.bytes += x.weight()
		if x.rank == suspects {
			w.owner.suspects++
		}
	}
	if x.place != stopping {
		t.load(x)
	}
	return true
}

// relane ties a task that is read to its lane. Of a dead one only the key is kept.
func (t *tasks) relane(x *task, key string, to place) bool {
	switch {
	case key == "":
		return to != blocked
	case to >= done:
		x.lane = &lane{key: key}
		return true
	}
	head := x.queue.lane(key).join(x)
	return head == (to != blocked)
}
