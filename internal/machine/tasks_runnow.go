package machine

// RunNow ends the delay of a task, and lets the readers that have declined it try again. It changes
// nothing of a running task. NotFound: the queue has no such task. Conflict: it is finished, and Body
// is its TaskResult.
type RunNow struct {
	Queue string
	ID    TaskID
}

func (m *RunNow) fields(k *coder) { k.str(&m.Queue); k.u64((*uint64)(&m.ID)) }

func (t *tasks) runNow(a *apply, c *RunNow) Result {
	x := t.byID.at(c.ID)
	switch {
	case x == nil || x.queue.settings.Queue != c.Queue:
		return Result{Code: NotFound}
	case x.place >= stopping:
		return Result{Code: Conflict, Body: a.encode(new(x.result()), 64)}
	case x.place == running, x.more == nil, x.place == ready && len(x.line().excluded) == 0:
	case x.place == blocked:
		x.changing()
		x.more.at = 0
		x.queue.readmit(x)
	default:
		t.move(x, nowhere, nil)
		x.more.at = 0
		x.queue.readmit(x)
		t.enter(a, x, scheduled)
	}
	return Result{}
}
