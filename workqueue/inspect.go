package workqueue

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/machine"
)

// TaskProgress is how far a task has come, in units of its handler's choice.
type TaskProgress struct {
	Done, Total int64
	Note        string
}

// Failure is a failed attempt.
type Failure struct {
	Attempt int
	At      time.Time
	Node    string
	Err     string // the first 512 bytes
}

// SetProgress sets [TaskInfo].Progress, which lasts over attempts and beyond the end of the task. It
// does not block and may be called often: the last value is committed in the background, like a
// checkpoint. A Note is cut to 256 bytes. It has no effect in a volatile queue or at cluster version 1.
func (t *Task[T]) SetProgress(p TaskProgress) {
	if t.job != nil {
		saveProgress(t.job, p)
	}
}

// addDetails completes a TaskInfo.
func (i *TaskInfo) addDetails(t *machine.TaskInfo) {
	d := &t.Details
	i.FairKey, i.Waiting = d.FairKey, waitingOf(t)
	i.Started, i.Finished, i.NextAttempt = timeOf(d.Started), timeOf(d.Ended), timeOf(d.Next)
	i.Progress = TaskProgress{Done: d.Progress.Done, Total: d.Progress.Total, Note: d.Progress.Note}
	for _, f := range d.Failures {
		i.Failures = append(i.Failures, Failure{Attempt: int(f.Attempt), At: timeOf(f.At), Node: f.Node, Err: f.Err})
	}
}

// stateRetry is the part of "scheduled" that Stats counts as Retry.
const stateRetry = "retry"

// stateOf returns the state of a listed task. One that waits for its next attempt is "scheduled"
// unless the filter names "retry".
func stateOf(f *Filter, t *machine.TaskInfo) string {
	names := func(state string) bool {
		return slices.ContainsFunc(f.States, func(s string) bool { return strings.EqualFold(s, state) })
	}
	if t.State == "scheduled" && names(stateRetry) && (t.Details.Wait.Reason == machine.WaitRetry || !names("scheduled")) {
		return stateRetry
	}
	return t.State
}

// Info returns one task as it stands, including why it is not running. The error is [ErrNotFound]
// if the queue does not know the task.
//
// A volatile task is known only on the node where it was submitted, and has no Started, Finished,
// NextAttempt, Failures or Progress.
func (q *Queue[T]) Info(ctx context.Context, id TaskID) (info TaskInfo, err error) {
	switch k := q.executor.keeper.(type) {
	case *volatile:
		info, err = q.volatileInfo(k, id)
	case *durable:
		if _, ok := parseDurableID(id); ok {
			f := Filter{States: allStates, IDs: []TaskID{id}}
			err = k.list(ctx, f, func(t *machine.TaskInfo) bool { info = q.info(t, &f); return false })
		}
	}
	if err == nil && info.ID == "" {
		err = ErrNotFound
	}
	if err != nil {
		return TaskInfo{}, fmt.Errorf("info on %s in %q: %w", display.Name(string(id)), q.name, err)
	}
	return info, nil
}

func (q *Queue[T]) volatileInfo(v *volatile, id TaskID) (TaskInfo, error) {
	i, err := v.info(id)
	return TaskInfo{
		ID: id, Queue: q.name, State: i.State, Attempts: i.Attempts, Node: i.Node, Err: i.Err, Submitted: i.Submitted,
		Waiting: i.Waiting, MaxAttempts: i.own.attempts, Timeout: i.own.timeout, payload: i.payload,
	}, err
}

// RunNow ends the wait of a task that is delayed, snoozed or between attempts, and lets workers that
// could not decode it try again. Its order key, its dependencies and the limits of the queue still
// apply. It does nothing to a task that runs. The error is [ErrNotFound] for an unknown or finished
// task; [Queue.Redrive] runs a dead one again.
//
// A durable queue needs cluster version 2. A volatile task is known only on the node where it was
// submitted.
func (q *Queue[T]) RunNow(ctx context.Context, id TaskID) (err error) {
	switch k := q.executor.keeper.(type) {
	case *volatile:
		err = k.runNow(id)
	case *durable:
		err = k.runNow(ctx, id)
	}
	if err != nil {
		return fmt.Errorf("run %s in %q now: %w", display.Name(string(id)), q.name, err)
	}
	return nil
}

// runNow ends the wait of a task.
func (d *durable) runNow(ctx context.Context, id TaskID) error {
	n, ok := parseDurableID(id)
	if !ok {
		return ErrNotFound
	}
	if err := d.engine.requireSecond(ctx); err != nil {
		return err
	}
	judge := func(res machine.Result) (any, error) {
		var t machine.TaskResult
		if res.Code == machine.Conflict && machine.Decode(res.Body, &t) == nil {
			return nil, errFinished(t.State)
		}
		return nil, refused(res)
	}
	res, err := d.engine.ledger.Do(ctx, machine.OpRunNow, &machine.RunNow{Queue: d.queue, ID: n})
	session.OnRetry(err, judge)
	if err == nil {
		_, err = judge(res)
	}
	return err
}

// errFinished is the error of a call that needs an unfinished task.
func errFinished(state string) error {
	return fmt.Errorf("%w among the unfinished: it is %s", ErrNotFound, state)
}

// withEntry calls f under the shard's lock with the entry of a task that was submitted here.
func (v *volatile) withEntry(id TaskID, f func(*shard, *entry) error) error {
	node, start, number, ok := parseVolatileID(id)
	if !ok || node != v.engine.self || start != v.engine.start {
		return ErrNotFound
	}
	sh := v.shard(number)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.forget(time.Since(v.opened), &v.cfg)
	e := sh.entry(number)
	if e == nil {
		return ErrNotFound
	}
	return f(sh, e)
}

// volatileInfo is what the origin knows of a task. Its fields are those of workqueue.TaskInfo.
type volatileInfo struct {
	State, Node, Err string
	Attempts         int
	Submitted        time.Time
	Waiting          Waiting
	own              allowance
	payload          []byte
}

// info describes a task that was submitted here.
func (v *volatile) info(id TaskID) (volatileInfo, error) {
	var i volatileInfo
	err := v.withEntry(id, func(_ *shard, e *entry) error {
		if e.record == nil {
			res := v.result(e)
			i.State, i.Attempts, i.Node, i.Err = res.State, res.Attempts, res.Node, res.Err
			return nil
		}
		r, j := e.record, e.record.job
		i.Attempts, i.Submitted, i.payload = int(j.attempt)-1, time.Unix(0, j.submitted), j.payload
		i.own = j.allowance()
		switch {
		case r.state == isRunning:
			i.State, i.Attempts, i.Node = "running", int(j.attempt), v.engine.self
		case r.state == isAway:
			i.State, i.Attempts, i.Node = "running", int(j.attempt), r.lane.peer
		case r.state == isScheduled:
			i.State, i.Waiting.Reason = "scheduled", WaitDelay
		case r.state == isRetrying:
			i.State, i.Waiting.Reason = stateRetry, WaitRetry
		case j.declined != nil:
			i.State, i.Waiting.Reason, i.Err = "ready", WaitUndecodable, j.declined.err
		case v.workerCount() == 0 && v.claimed.Load() == 0: // only a steal shows that another node works at the queue
			i.State, i.Waiting.Reason = "ready", WaitNoWorker
		default:
			i.State, i.Waiting.Reason = "ready", WaitBusy
		}
		return nil
	})
	return i, err
}

// runNow ends the wait of a task.
func (v *volatile) runNow(id TaskID) error {
	var next *job
	var declined bool
	err := v.withEntry(id, func(sh *shard, e *entry) error {
		r := e.record
		switch {
		case r == nil:
			return errFinished(v.result(e).State)
		case r.state == isScheduled || r.state == isRetrying:
			r.timer.Stop()
			// With a new job, a timer that has fired already finds nothing to do.
			next = v.again(sh, r, new(*r.job), isReady, 0)
		default:
			declined = r.state == isReady && r.job.declined != nil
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
