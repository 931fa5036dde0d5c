package machine

import "cmp"

// taskList has the tasks of one place, in the order in which they came there. A task is in
// one of them at a time.
type taskList struct{ chain[task] }

func (l *taskList) push(x *task) {
	if l.last != nil {
		x.queue.savedTasks.before(l.last)
	}
	l.chain.push(x, inPlace)
}

func (l *taskList) remove(x *task) {
	if prev := x.mates.prev; prev != nil {
		x.queue.savedTasks.before(prev)
	}
	l.chain.remove(x, inPlace)
}

func inPlace(x *task) *links[task] { return &x.mates }
func inQueue(x *task) *links[task] { return &x.peers }

// workerRing is the hungry workers of a queue in the order of their turns. Those who have nothing go
// first: they begin at once, while a dead one, which ends nothing, stands behind all who do.
type workerRing struct{ free, busy chain[worker] }

func (r *workerRing) first() *worker { return cmp.Or(r.free.first, r.busy.first) }

func (r *workerRing) next(w *worker) *worker {
	if w.ring.next == nil && !w.busy {
		return r.busy.first
	}
	return w.ring.next
}

func (r *workerRing) push(w *worker) {
	w.queue.savedTurns.before(w.queue)
	w.hungry, w.busy = true, w.claims.first != nil
	r.among(w).push(w, inRing)
}

func (r *workerRing) remove(w *worker) {
	w.queue.savedTurns.before(w.queue)
	r.among(w).remove(w, inRing)
	w.hungry = false
}

func (r *workerRing) among(w *worker) *chain[worker] {
	if w.busy {
		return &r.busy
	}
	return &r.free
}

func inRing(w *worker) *links[worker] { return &w.ring }
