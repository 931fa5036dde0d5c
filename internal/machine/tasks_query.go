package machine

// query answers QueryTask, QueryStats and QueryClaims.
func (t *tasks) query(q *Query, now moment) Result {
	switch q.Kind {
	case QueryTask:
		x := t.byID.at(TaskID(q.N))
		if x == nil || q.Name != "" && q.Name != x.queue.settings.Queue {
			return Result{Code: NotFound}
		}
		result := x.result()
		return Result{Body: Encode(&result)}
	case QueryStats:
		stats := t.stats(q.Name, now)
		if queue := t.queues[q.Name]; queue != nil && q.N != 1 {
			stats.Crons = queue.schedules()
		}
		return Result{Body: Encode(&stats)}
	case QueryTasks:
		return t.list(q, now)
	}
	s := t.sessions.open(q.Session)
	if s == nil {
		return Result{Code: NoSession}
	}
	claims := t.claimed(s, q.Name)
	return Result{Body: Encode(&claims)}
}

func (x *task) result() TaskResult {
	r := TaskResult{ID: x.id, State: x.place.name(), Attempts: uint64(x.attempt)}
	if x.more != nil {
		r.Node, r.Err, r.Value = x.more.node, x.more.err, x.more.value
	}
	if x.owner != nil {
		r.Node = x.owner.owner.node
	}
	return r
}

func (t *tasks) stats(name string, now moment) QueueStats {
	q := t.queues[name]
	if q == nil {
		return QueueStats{Paused: t.pausedEarly[name]}
	}
	s := q.stats(now)
	for _, id := range sortedKeys(t.owners) {
		if w := t.worker(id, name); w != nil {
			s.Workers = append(s.Workers, w.load())
		}
	}
	return s
}

// stats is all of them but the workers, which are not listed by queue, and the schedules.
func (q *queue) stats(now moment) QueueStats {
	s := QueueStats{
		Ready:     q.count[ready] + q.count[blocked],
		Scheduled: q.count[scheduled],
		Running:   q.count[running] + q.count[stopping],
		Retry:     q.count[retrying],
		Dead:      q.count[dead],
		Done:      q.count[done] + q.count[discarded],
		Waiting:   q.count[waiting],
		Paused:    q.paused,
		Succeeded: q.succeeded,
		Failed:    q.failed,
		Settings:  q.settings,

		Undecodable: q.undecodable(),
		Oldest:      q.oldestKeyed(now),
	}
	for i := range len(q.choosy) + 1 {
		for _, ranked := range q.lineAt(i).ready {
			for _, l := range ranked {
				if l.first != nil {
					s.Oldest = max(s.Oldest, l.first.readyFor(now))
				}
			}
		}
	}
	return s
}

func (w *worker) load() WorkerLoad {
	return WorkerLoad{Node: w.owner.node, Running: w.running, Want: w.want}
}

// claimed is all that a session has of a queue. Payloads, carries and checkpoints are left out, because
// nobody starts a task from it, and checkpoints that were saved meanwhile might not fit one message.
func (t *tasks) claimed(s *session, queue string) Assignment {
	all := Assignment{Queue: queue, Total: s.assigned}
	o := t.owners[s.id]
	if o == nil {
		return all
	}
	if i, found := o.find(queue); found {
		w := o.workers[i]
		all.Want = w.want
		for x := w.claims.first; x != nil; x = x.mates.next {
			one := t.assigned(x)
			one.Payload, one.Checkpoint, one.Carry = nil, nil, ""
			all.Tasks = append(all.Tasks, one)
		}
	}
	return all
}
