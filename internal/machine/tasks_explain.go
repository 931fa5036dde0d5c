package machine

import "slices"

// WaitReason says why a task is not running.
type WaitReason uint8

// The reasons, with the fields of TaskWait that they set.
const (
	WaitDelay      WaitReason = iota + 1 // Until
	WaitRetry                            // Until
	WaitDependency                       // Tasks
	WaitOrderKey                         // Tasks: the head of its lane
	WaitPaused
	WaitUndecodable
	WaitNoWorker
	WaitAffinity // Labels
	WaitKeyCap   // Limit
	WaitCap      // Limit
	WaitRestore  // Until
	WaitRate     // Until
	WaitBusy
)

// TaskWait is why a task is not running; zero if it runs or is finished.
type TaskWait struct {
	Reason WaitReason
	Tasks  []TaskID
	Labels []string
	Limit  uint64
	Until  int64 // Unix ns
}

func (m *TaskWait) fields(k *coder) {
	k.u8((*uint8)(&m.Reason))
	u64s(k, &m.Tasks)
	strs(k, &m.Labels)
	k.u64(&m.Limit)
	k.i64(&m.Until)
}

// TaskDetails is the part of a TaskInfo that the first release does not send. Times are Unix ns, and
// 0 is none.
type TaskDetails struct {
	FairKey              string
	Started, Ended, Next int64
	Failures             []TaskFailure
	Progress             TaskProgress
	Wait                 TaskWait
}

func (m *TaskDetails) fields(k *coder) {
	k.str(&m.FairKey)
	k.i64(&m.Started)
	k.i64(&m.Ended)
	k.i64(&m.Next)
	list(k, &m.Failures)
	nested(k, &m.Progress)
	nested(k, &m.Wait)
}

// detailsSize is about what the details take in a message.
func detailsSize(m *TaskDetails) int {
	n := len(m.FairKey) + 9*len(m.Wait.Tasks) + int((&taskLog{m.Failures, m.Progress}).size())
	for _, label := range m.Wait.Labels {
		n += len(label) + 1
	}
	return n
}

// explainer describes the tasks of one queue for one query.
type explainer struct {
	queue   *queue
	now     moment
	workers []*worker
	unmet   map[*line]WaitReason

	corrections corrections
}

func (t *tasks) explainer(q *queue, now moment) *explainer {
	e := &explainer{queue: q, now: now, unmet: map[*line]WaitReason{}, corrections: t.corrections}
	for id, o := range t.owners {
		if i, found := o.find(q.settings.Queue); found && !o.gone && !t.sessions.open(id).silent(now.clock) {
			e.workers = append(e.workers, o.workers[i])
		}
	}
	return e
}

func (e *explainer) details(x *task) TaskDetails {
	d := TaskDetails{FairKey: x.fairKey()}
	if more := x.more; more != nil {
		if x.attempt > 0 || x.place == scheduled { // otherwise it was handed back unstarted
			d.Started = more.started
		}
		if x.place >= stopping {
			d.Ended = more.ended
		} else if at, _ := e.corrections.times(x); at > e.now.real && x.place != running {
			d.Next = wallPlus(e.now.wall, at-e.now.real)
		}
		if more.log != nil {
			d.Failures, d.Progress = more.log.failures, more.log.progress
		}
	}
	switch x.place {
	case scheduled:
		d.Wait = TaskWait{Reason: WaitDelay, Until: d.Next}
	case retrying:
		d.Wait = TaskWait{Reason: WaitRetry, Until: d.Next}
	case waiting:
		d.Wait = TaskWait{Reason: WaitDependency, Tasks: x.more.ties.after}
	case blocked:
		d.Wait = TaskWait{Reason: WaitOrderKey, Tasks: []TaskID{x.lane.head.id}}
	case ready:
		d.Wait = e.ready(x)
	default:
	}
	return d
}

// ready returns what holds up a ready task. What needs an operator comes before what passes by itself.
func (e *explainer) ready(x *task) TaskWait {
	q, unmet := e.queue, e.unmetBy(x.line())
	switch {
	case q.paused:
		return TaskWait{Reason: WaitPaused}
	case unmet == WaitAffinity:
		return TaskWait{Reason: unmet, Labels: x.line().needs}
	case unmet != 0:
		return TaskWait{Reason: unmet}
	case x.keyCapped():
		return TaskWait{Reason: WaitKeyCap, Limit: q.settings.MaxPerKey}
	case q.capped():
		return TaskWait{Reason: WaitCap, Limit: q.settings.MaxRunning}
	case q.still > e.now.clock:
		return TaskWait{Reason: WaitRestore, Until: wallPlus(e.now.wall, q.still-e.now.clock)}
	case q.nextStart() > e.now.clock:
		return TaskWait{Reason: WaitRate, Until: wallPlus(e.now.wall, q.nextStart()-e.now.clock)}
	}
	return TaskWait{Reason: WaitBusy}
}

// unmetBy returns why no worker of the queue may have the tasks of a line, or 0 if one may.
func (e *explainer) unmetBy(l *line) WaitReason {
	reason, known := e.unmet[l]
	switch {
	case known, slices.ContainsFunc(e.workers, l.admits):
	case len(e.workers) > 0 && !l.soft && !slices.ContainsFunc(e.workers, func(w *worker) bool { return w.has(l.needs) }):
		reason = WaitAffinity
	case len(l.excluded) > 0:
		reason = WaitUndecodable
	default:
		reason = WaitNoWorker
	}
	e.unmet[l] = reason
	return reason
}
