package machine

// taskWriter writes lists of tasks. It notes where each list begins at once, and follows the lists later.
type taskWriter struct {
	k     *coder
	image *image[*task]
	heads []*task // of the lists that were added since the last flush
}

// writeTasks writes all tasks: by queue and place, then by worker. Blocked tasks come last, because
// a lane is known by its head.
func (t *tasks) writeTasks(k *coder) {
	w := &taskWriter{k: k, image: new(barrier[*task]).freeze(k, writeTask)}
	var queues []*queue
	var newest TaskID
	for _, name := range sortedKeys(t.queues) {
		if q := t.queues[name]; q.all.last != nil {
			queues, newest = append(queues, q), max(newest, q.all.last.id)
			q.savedTasks.share(k, w.image)
			w.addQueue(q)
		}
	}
	w.image.newer = func(x *task) bool { return x.id > newest }
	for _, id := range sortedKeys(t.owners) {
		for _, one := range t.owners[id].workers {
			w.add(&one.claims)
		}
	}
	for _, q := range queues {
		if q.count[blocked] > 0 { // a lane without blocked tasks adds nothing, so only move needs the barrier
			w.addLinked(freezeMap(k, &q.savedLanes, q.lanes, func(_ *coder, _ string, l *lane) any { return l.blocked.first }))
		}
	}
	w.flush()
}

// writeTask writes a task with its length in front, so that it can gain fields.
func writeTask(k *coder, x *task) (next any, ok bool) {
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
			switch link, _ := owners.link(k, name); heads := link.(type) {
			case *task:
				w.follow(k, heads)
			case []*task:
				w.follow(k, heads...)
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
			next, _ := w.image.write(k, x)
			x, _ = next.(*task)
		}
	}
}
