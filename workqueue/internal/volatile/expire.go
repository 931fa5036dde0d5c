package volatile

import (
	"time"

	"github.com/clatter-go/clatter/workqueue/internal/executor"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// lapse ends a task whose deadline has passed before its next attempt. The shard is locked.
func (v *Queue) lapse(sh *shard, r *record) {
	v.LogDeath(r.job.ID, int(r.job.Attempt)-1, "deadline", textDeadline)
	v.finish(sh, r, isDead, queuetype.Result{State: "dead", Err: textDeadline, Attempts: int(r.job.Attempt) - 1})
}

// expire ends a task that nobody has taken by its deadline.
func (v *Queue) expire(j *executor.Job) {
	r, sh := recordOf(j), v.shard(j.Number)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if r.job != j || r.state != isReady {
		return
	}
	v.after(r, time.Duration(j.Deadline-time.Now().UnixNano()), func() {
		sh.mu.Lock()
		due := r.job == j && r.state == isReady && v.engine.Ctx.Err() == nil
		if due {
			v.lapse(sh, r)
		}
		sh.mu.Unlock()
		if due {
			v.outdated(j)
		}
	})
}

const (
	sweepAfter = 1024
	sweepBytes = 64 << 20 // or after so many bytes, which maxPending counts no more
)

// outdated counts a task that ended while it was ready, and sweeps now and then: so that it costs
// each no more than a look at a few jobs.
func (v *Queue) outdated(j *executor.Job) {
	n, size := v.spent.Add(1), v.spentBytes.Add(int64(j.Size()))
	due := n >= sweepAfter && 2*n >= v.Local.Load() || size >= sweepBytes
	if due && v.spent.CompareAndSwap(n, 0) {
		v.spentBytes.Store(0)
		v.sweep()
	}
}

// sweep drops the jobs of tasks that have ended, which otherwise stay until a worker or a thief comes.
func (v *Queue) sweep() {
	all := make([]*executor.Job, v.Ready())
	for _, j := range all[:v.Pull(all)] {
		if recordOf(j) == nil {
			v.AddForeign(j)
			continue
		}
		sh := v.shard(j.Number)
		sh.mu.Lock()
		current := recordOf(j).job == j && recordOf(j).state == isReady
		sh.mu.Unlock()
		if current {
			v.Add(j)
		} else {
			v.Local.Add(-1)
		}
	}
}
