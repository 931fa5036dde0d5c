package machine

import (
	"slices"

	"github.com/clatter-go/clatter/internal/version"
)

func (t *tasks) write(k *coder) {
	queues := t.sortedQueues(k)
	k.count(len(queues))
	for _, q := range queues {
		q.fields(k)
	}
	owners := t.writeOwners(k)
	t.writeTasks(k, owners)
	t.writeQueues(k, func(q *queue) *barrier { return &q.savedTurns }, func(k *coder, q *queue) {
		n := 0
		for w := q.hungry.first(); w != nil; w = q.hungry.next(w) {
			n++
		}
		k.count(n)
		for w := q.hungry.first(); w != nil; w = q.hungry.next(w) {
			k.u64((*uint64)(&w.owner.id))
		}
	})
}

// writeQueues writes a part of each queue that has a barrier of its own.
func (t *tasks) writeQueues(k *coder, saved func(*queue) *barrier, part func(*coder, *queue)) {
	queues := t.sortedQueues(k)
	im := new(barrier).freeze(k, func(k *coder, id recordID) (any, bool) { part(k, id.at.(*queue)); return nil, true })
	for _, q := range queues {
		saved(q).share(k, im)
	}
	k.later(func(k *coder) {
		for i := 0; i < len(queues) && k.pause(); i++ {
			im.write(k, recordID{at: queues[i]})
		}
	})
}

// ownerImage is the sessions that work at queues. An owner links to its workers, and a worker to its first claim.
type ownerImage struct {
	*image
	owners []*owner
}

func (t *tasks) writeOwners(k *coder) *ownerImage {
	im := &ownerImage{image: new(barrier).freeze(k, writeOwnerOrWorker)}
	for _, id := range sortedKeys(t.owners) {
		im.owners = append(im.owners, t.owners[id])
		t.owners[id].saved.share(k, im.image)
	}
	im.newer = func(id recordID) bool {
		w, ok := id.at.(*worker)
		if !ok {
			return false
		}
		workers, changed := im.old[recordID{at: w.owner}].link.([]*worker)
		return changed && !slices.Contains(workers, w)
	}
	k.count(len(im.owners))
	k.later(func(k *coder) {
		for i := 0; i < len(im.owners) && k.pause(); i++ {
			link, _ := im.write(k, recordID{at: im.owners[i]})
			for _, w := range link.([]*worker) {
				im.write(k, recordID{at: w})
				k.pause()
			}
		}
	})
	return im
}

func writeOwnerOrWorker(k *coder, id recordID) (link any, ok bool) {
	if o, ok := id.at.(*owner); ok {
		k.u64((*uint64)(&o.id))
		k.str(&o.node)
		k.u64(&o.boot)
		k.count(len(o.workers))
		return slices.Clone(o.workers), true
	}
	w := id.at.(*worker)
	k.str(&w.queue.settings.Queue)
	k.u64(&w.want)
	strs(k, &w.labels)
	if k.has(version.Second) {
		k.u64(&w.reader)
	}
	return w.claims.first, true
}

// taskWriter writes lists of tasks. It notes where each list begins at once, and follows the lists later.
type taskWriter struct {
	k     *coder
	image *image
	heads []*task // of the lists that were added since the last flush
}

// writeTasks writes all tasks: by queue and place, then by worker. Blocked tasks come last, because
// a lane is known by its head.
func (t *tasks) writeTasks(k *coder, owners *ownerImage) {
	k.count(t.byID.n)
	w := &taskWriter{k: k, image: new(barrier).freeze(k, writeTask)}
	var queues []*queue
	var newest TaskID
	for _, q := range t.sortedQueues(k) {
		if q.all.last != nil {
			queues, newest = append(queues, q), max(newest, q.all.last.id)
			q.savedTasks.share(k, w.image)
			w.addQueue(q)
		}
	}
	w.image.newer = func(id recordID) bool { return id.at.(*task).id > newest }
	w.addClaims(owners)
	for _, q := range queues {
		if q.count[blocked] > 0 { // a lane without blocked tasks adds nothing, so only move needs the barrier
			w.addLinked(freezeMap(k, &q.savedLanes, q.lanes, func(_ *coder, _ string, l *lane) any { return l.blocked.first }))
		}
	}
	w.flush()
}

// writeTask writes a task with its length in front, so that it can gain fields.
func writeTask(k *coder, id recordID) (next any, ok bool) {
	x := id.at.(*task)
	s, at := x.stored(), len(k.b)
	k.b = append(k.b, 0)
	s.fields(k)
	k.prefix(at)
	return x.mates.next, true
}

func (w *taskWriter) addQueue(q *queue) {
	for i := range len(q.choosy) + 1 {
		l := q.lineAt(i)
		for p := 0; p < priorities && l.standing > 0; p++ {
			for r := range l.ready[p] {
				w.add(&l.ready[p][r])
			}
		}
	}
	if q.fair != nil {
		w.addLinked(q.freezeTenants(w.k))
	}
	for _, l := range [...]*taskList{&q.scheduled, &q.retrying, &q.waiting, &q.finished, &q.letters} {
		w.add(l)
	}
}

func (w *taskWriter) add(l *taskList) {
	if l.first != nil {
		w.heads = append(w.heads, l.first)
	}
}

// addLinked adds the lists that the entries of a map link to.
func (w *taskWriter) addLinked(owners *nameImage) {
	w.flush()
	w.k.later(func(k *coder) {
		for _, name := range owners.names(k) {
			if !k.pause() {
				return
			}
			switch link, _ := owners.link(k, recordID{name: name}); heads := link.(type) {
			case *task:
				w.follow(k, heads)
			case []*task:
				w.follow(k, heads...)
			}
		}
	})
}

func (w *taskWriter) addClaims(im *ownerImage) {
	w.flush()
	w.k.later(func(k *coder) {
		for i := 0; i < len(im.owners) && k.pause(); i++ {
			workers, _ := im.link(k, recordID{at: im.owners[i]})
			for _, one := range workers.([]*worker) {
				first, _ := im.link(k, recordID{at: one})
				w.follow(k, first.(*task))
				k.pause()
			}
		}
	})
}

func (w *taskWriter) flush() {
	heads := w.heads
	w.heads = nil
	w.k.later(func(k *coder) { w.follow(k, heads...) })
}

func (w *taskWriter) follow(k *coder, heads ...*task) {
	for _, x := range heads {
		for x != nil && k.pause() {
			next, _ := w.image.write(k, recordID{at: x})
			x, _ = next.(*task)
		}
	}
}
