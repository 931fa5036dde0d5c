package volatile

import (
	"time"

	"github.com/clatter-go/clatter/internal/command/probation"
	"github.com/clatter-go/clatter/workqueue/internal/check"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
	"github.com/clatter-go/clatter/workqueue/internal/taskid"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// withEntry calls f under the shard's lock with the entry of a task that was submitted here.
func (v *Queue) withEntry(id queuetype.TaskID, f func(*shard, *entry) error) error {
	node, start, number, ok := taskid.ParseVolatile(id)
	if !ok || node != v.engine.Self || start != v.engine.Instance {
		return queuetype.ErrNotFound
	}
	sh := v.shard(number)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.forget(time.Since(v.opened), &v.Options)
	e := sh.entry(number)
	if e == nil {
		return queuetype.ErrNotFound
	}
	return f(sh, e)
}

// Info is what the origin knows of a task. Its fields are those of workqueue.TaskInfo.
type Info struct {
	State, Node, Err string
	Attempts, Lost   int
	Submitted        time.Time
	Waiting          queuetype.Waiting
	Limits           executor.Limits
	Payload          []byte
}

// Info describes a task that was submitted here.
func (v *Queue) Info(id queuetype.TaskID) (Info, error) {
	var i Info
	err := v.withEntry(id, func(sh *shard, e *entry) error {
		if e.record == nil {
			res := v.result(e)
			i.State, i.Attempts, i.Node, i.Err = res.State, res.Attempts, res.Node, res.Err
			return nil
		}

		r, j := e.record, e.record.job
		i.Attempts, i.Submitted, i.Payload = int(j.Attempt)-1, time.Unix(0, j.Submitted), j.Payload
		i.Limits, i.Lost = j.OwnLimits(), j.Lost()

		switch {
		case r.state == isRunning:
			i.State, i.Attempts, i.Node = "running", int(j.Attempt), v.engine.Self
		case r.state == isAway:
			i.State, i.Attempts, i.Node = "running", int(j.Attempt), r.lane.peer
		case r.state == isScheduled:
			i.State, i.Waiting.Reason = "scheduled", queuetype.WaitDelay
		case r.withheld():
			until := sh.losses[r].since.Add(probation.AbsenceWait)
			i.State, i.Waiting = executor.StateRetry, queuetype.Waiting{Reason: queuetype.WaitSuspect, Until: until}
		case r.state == isRetrying:
			i.State, i.Waiting.Reason = executor.StateRetry, queuetype.WaitRetry
		case j.Declined != nil:
			i.State, i.Waiting.Reason, i.Err = "ready", queuetype.WaitUndecodable, j.Declined.Err
		case v.WorkerCount() == 0 && v.claimed.Load() == 0: // only a steal shows that another node works at the queue
			i.State, i.Waiting.Reason = "ready", queuetype.WaitNoWorker
		case r.suspect:
			i.State, i.Waiting.Reason = "ready", queuetype.WaitSuspect
		default:
			i.State, i.Waiting.Reason = "ready", queuetype.WaitBusy
		}
		return nil
	})
	return i, err
}

// RunNow ends the wait of a task.
func (v *Queue) RunNow(id queuetype.TaskID) error {
	var next *executor.Job
	var declined bool
	err := v.withEntry(id, func(sh *shard, e *entry) error {
		r := e.record
		switch {
		case r == nil:
			return check.Finished(v.result(e).State)
		case r.state == isScheduled || r.state == isRetrying:
			r.timer.Stop()
			// With a new job, a timer that has fired already finds nothing to do.
			next = v.again(sh, r, new(*r.job), isReady, 0)
		default:
			declined = r.state == isReady && r.job.Declined != nil
		}
		return nil
	})
	if next != nil {
		v.place(next)
	}
	if declined {
		v.retryDeclined()
	}
	return err
}
