package tasktable

// KeepSettings keeps the present settings of queues, and the schedules that are younger than the
// backup: the programs that made them do so once, and rely on them. Who works at a queue may
// go on believing that it does until its lease is over: nothing is started there before.
func (t *Table) KeepSettings(present *Table, clock uint64) {
	t.retainPauses(present)
	// In any order: no queue depends on another, and heaps are ordered by what is in them (R1).
	for name, q := range present.queues {
		mine := t.queue(name)
		mine.settings, mine.paused, mine.still = q.settings, mine.paused || q.paused, max(q.still, present.lastBelief(q))
		mine.repace(clock)
		t.armRetention(mine)
		for name, e := range q.crons {
			t.noteStamp(e)
			if mine.crons[name] == nil {
				mine.crons[name] = e
				t.crons++
			} else {
				mine.crons[name] = e.restored(mine.crons[name])
			}
		}
	}
}

// lastBelief is when the lease of the last session is over that has claims of a queue.
func (t *Table) lastBelief(q *queue) (until uint64) {
	for _, o := range t.owners {
		if i, found := o.find(q.settings.Queue); found && !o.gone && o.workers[i].claims.First != nil {
			until = max(until, t.sessions.Open(o.id).Deadline)
		}
	}
	return until
}
