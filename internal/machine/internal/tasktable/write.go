package tasktable

import (
	"slices"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/scheduler"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/machine/internal/taskstore"
)

func (t *Table) write(k *codec.Coder) {
	queues := t.sortedQueues(k)
	k.Count(len(queues))
	for _, q := range queues {
		q.Fields(k)
	}
	owners := t.writeOwners(k)
	t.writeTasks(k, owners)
	schedulers := make([]*scheduler.Scheduler, len(queues))
	for i, q := range queues {
		schedulers[i] = &q.scheduler
	}
	scheduler.WriteWaiting(k, schedulers)
}

// ownerImage is the sessions that work at queues. An owner links to its workers, and a worker to its first claim.
type ownerImage struct {
	*codec.Image
	owners []*owner
}

func (t *Table) writeOwners(k *codec.Coder) *ownerImage {
	im := &ownerImage{Image: new(table.Barrier).Freeze(k, writeOwnerOrWorker)}
	for _, id := range table.SortedKeys(t.owners) {
		im.owners = append(im.owners, t.owners[id])
		t.owners[id].saved.Share(k, im.Image)
	}
	im.Newer = func(id codec.RecordID) bool {
		w, ok := id.Addr.(*worker)
		if !ok {
			return false
		}
		workers, changed := im.Saved[codec.RecordID{Addr: w.owner}].Link.([]*worker)
		return changed && !slices.Contains(workers, w)
	}
	k.Count(len(im.owners))
	k.Defer(func(k *codec.Coder) {
		for i := 0; i < len(im.owners) && k.Yield(); i++ {
			link, _ := im.Write(k, codec.RecordID{Addr: im.owners[i]})
			for _, w := range link.([]*worker) {
				im.Write(k, codec.RecordID{Addr: w})
				k.Yield()
			}
		}
	})
	return im
}

func writeOwnerOrWorker(k *codec.Coder, id codec.RecordID) (link any, ok bool) {
	if o, ok := id.Addr.(*owner); ok {
		k.Uint64((*uint64)(&o.id))
		k.String(&o.node)
		k.Uint64(&o.boot)
		k.Count(len(o.workers))
		return slices.Clone(o.workers), true
	}
	w := id.Addr.(*worker)
	k.String(&w.queue.settings.Queue)
	k.Uint64(&w.want)
	w.Fields(k)
	return w.queue.table.tasks.ID(w.claims.First), true
}

// taskWriter writes lists of tasks. It notes where each list begins at once, and follows the lists later.
type taskWriter struct {
	k     *codec.Coder
	image *codec.Image
	heads []command.TaskID // of the lists that were added since the last flush

	table *Table
	room  *taskCopy
	last  *task // that writeTask has written
}

// writeTasks writes all tasks: by queue and place, then by worker. Blocked tasks come last, because
// a lane is known by its head.
func (t *Table) writeTasks(k *codec.Coder, owners *ownerImage) {
	k.Count(t.tasks.Len())
	w := &taskWriter{k: k, table: t}
	w.image = new(table.Barrier).Freeze(k, w.writeTask)
	var queues []*queue
	var newest command.TaskID
	for _, q := range t.sortedQueues(k) {
		if q.all.Last != 0 {
			queues, newest = append(queues, q), max(newest, t.tasks.ID(q.all.Last))
			q.savedTasks.Share(k, w.image)
			w.addQueue(q)
		}
	}
	w.image.Newer = func(id codec.RecordID) bool { return id.Number > uint64(newest) }
	w.image.Numbered, w.image.Splice = true, w.spliceTask
	w.addClaims(owners)
	for _, q := range queues {
		if q.count[command.StateBlocked] > 0 { // a lane without blocked tasks adds nothing, so only move needs the barrier
			w.addLinked(table.FreezeMap(k, &q.savedLanes, q.lanes, func(_ *codec.Coder, _ string, l *lane) any { return t.tasks.ID(l.blocked.First) }))
		}
	}
	w.flush()
}

// writeTask writes a task with its length in front, so that it can gain fields. Its link is the difference to the
// ID of the next task, or nil: a small number needs no allocation as an interface.
func (w *taskWriter) writeTask(k *codec.Coder, id codec.RecordID) (link any, ok bool) {
	t := w.table
	x := t.peekInto(t.tasks.Find(command.TaskID(id.Number)), &w.room)
	if w.last = x; x == nil {
		return nil, false
	}

	s, at := x.stored(), k.BeginElement()
	s.Fields(k)
	k.PrefixLength(at)
	if next := x.next(); next != 0 {
		link = t.tasks.ID(next) - x.id
	}
	return link, true
}

// spliceTask lets a view share the payload, checkpoint and result of a task. They are replaced, but never written to.
func (w *taskWriter) spliceTask(_ codec.RecordID, encoded []byte) *codec.Spliced {
	x := w.last
	if x == nil {
		return nil
	}
	if x.more == nil {
		return codec.Splice(encoded, x.payload)
	}
	return codec.Splice(encoded, x.payload, x.more.checkpoint, x.more.value)
}

func (w *taskWriter) addQueue(q *queue) {
	for head := range q.scheduler.Heads(scheduler.Fresh, 0) {
		w.heads = append(w.heads, w.table.tasks.ID(head))
	}
	if tenants := q.scheduler.FreezeTenants(w.k); tenants != nil {
		w.addLinked(tenants)
	}
	for _, l := range [...]*taskList{&q.scheduled, &q.retrying, &q.waiting, &q.finished, &q.letters, &q.expired} {
		w.add(l)
	}
}

func (w *taskWriter) add(l *taskList) {
	if l.First != 0 {
		w.heads = append(w.heads, w.table.tasks.ID(l.First))
	}
}

// addLinked adds the lists that the entries of a map link to.
func (w *taskWriter) addLinked(owners *table.MapImage) {
	w.flush()
	w.k.Defer(func(k *codec.Coder) {
		for _, name := range owners.Names(k) {
			if !k.Yield() {
				return
			}
			switch link, _ := owners.Link(k, codec.RecordID{Name: name}); heads := link.(type) {
			case command.TaskID:
				w.follow(k, heads)
			case []command.TaskID:
				w.follow(k, heads...)
			}
		}
	})
}

func (w *taskWriter) addClaims(im *ownerImage) {
	w.flush()
	w.k.Defer(func(k *codec.Coder) {
		for i := 0; i < len(im.owners) && k.Yield(); i++ {
			workers, _ := im.Link(k, codec.RecordID{Addr: im.owners[i]})
			for _, one := range workers.([]*worker) {
				first, _ := im.Link(k, codec.RecordID{Addr: one})
				w.follow(k, first.(command.TaskID))
				k.Yield()
			}
		}
	})
}

func (w *taskWriter) flush() {
	heads := w.heads
	w.heads = nil
	w.k.Defer(func(k *codec.Coder) { w.follow(k, heads...) })
}

func (w *taskWriter) follow(k *codec.Coder, heads ...command.TaskID) {
	for _, id := range heads {
		for more := id != 0; more && k.Yield(); {
			link, _ := w.image.Write(k, codec.RecordID{Number: uint64(id)})
			step, linked := link.(command.TaskID)
			id, more = id+step, linked
		}
	}
}

// changing is the write barrier of a task.
func (x *task) changing() {
	if x.detached {
		x.queue.table.lostChange = x.id
	}
	x.queue.savedTasks.BeforeWriteNumber(uint64(x.id))
}

// relinking is the write barrier of a task whose successor changes. It may be packed, and r may be 0.
func (q *queue) relinking(r taskstore.Ref) { q.table.tasks.BeforeWrite(&q.savedTasks, r) }

// changing is the write barrier of an owner and its list of workers.
func (o *owner) changing() { o.saved.BeforeWrite(o) }

// changing is the write barrier of a worker and the start of its claims. w may be nil.
func (w *worker) changing() {
	if w != nil {
		w.owner.saved.BeforeWrite(w)
	}
}
