package volatile

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
	"github.com/clatter-go/clatter/workqueue/internal/peermsg"
)

// A reader is this node with its payload types, or one start of a thief.
func localReader(id uint64) string { return fmt.Sprint(id) }
func (l *lane) reader() string     { return fmt.Sprint(l.boot, " ", l.peer) }

// aside holds the ready jobs of a volatile queue that some reader has declined. They stay off the
// executor, where that reader would take them again at once. Its lock is taken after all others.
type aside struct {
	n     atomic.Int64
	added atomic.Bool // since the other nodes were last told

	mu      sync.Mutex                 // guards what follows
	groups  map[string][]*executor.Job // by the readers that have declined them
	tending bool
	retry   wait.Backoff // between retries of all
	tended  time.Time    // when tend last returned
}

func (a *aside) put(j *executor.Job) {
	key := strings.Join(j.Declined.Readers, "\n")
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.groups == nil {
		a.groups = map[string][]*executor.Job{}
	}
	a.groups[key] = append(a.groups[key], j)
	a.n.Add(1)
}

// take removes up to n jobs that a reader has not declined.
func (a *aside) take(reader string, n int) (jobs []*executor.Job) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for key, group := range a.groups {
		if slices.Contains(group[0].Declined.Readers, reader) {
			continue
		}
		k := min(n-len(jobs), len(group))
		jobs = append(jobs, group[:k]...)
		clear(group[:k])
		a.groups[key] = group[k:]
		if k == len(group) {
			delete(a.groups, key)
		}
	}
	a.n.Add(-int64(len(jobs)))
	return jobs
}

// declinedJob returns the job that follows a declined one, in the same attempt. The record's shard
// is locked, and so is its lane if it has one.
func (r *record) declinedJob(d *executor.Outcome) *executor.Job {
	reader := localReader(d.Reader)
	if r.lane != nil {
		reader = r.lane.reader()
	}
	next := *r.job
	next.Declined = next.Declined.With(reader, d.Err)
	return &next
}

// setAside keeps a declined job for the readers that have not tried it.
func (v *Queue) setAside(j *executor.Job) {
	a := &v.aside
	a.put(j)
	a.added.Store(true)
	a.mu.Lock()
	start := !a.tending
	a.tending = true
	a.mu.Unlock()
	if start {
		v.engine.Go(v.tend)
	}
	if v.Parked.Load() > 0 {
		v.reclaim()
	}
}

// reclaim gives the workers here some of the jobs that only others have declined.
func (v *Queue) reclaim() {
	if v.aside.n.Load() == 0 {
		return
	}
	if jobs := v.aside.take(localReader(v.Readers.ID.Load()), v.WorkerCount()); len(jobs) > 0 {
		v.Local.Add(int64(len(jobs)))
		v.Add(jobs...)
	}
}

// handOverDeclined is handOver for the jobs that only other readers have declined. The lane is locked.
func (v *Queue) handOverDeclined(l *lane, want int) (tasks []peermsg.Task) {
	for size, full := 0, false; !full && len(tasks) < min(want, peermsg.MaxBatch) && v.aside.n.Load() > 0; {
		jobs := v.aside.take(l.reader(), 1)
		if len(jobs) == 0 {
			break
		}
		j := jobs[0]
		size += j.Size()
		if size > peermsg.MaxBatchBytes && len(tasks) > 0 {
			v.aside.put(j)
			break
		}
		p, given, alone := v.assign(l, j, time.Now(), len(tasks) > 0)
		full = alone
		switch {
		case given:
			tasks = append(tasks, p)
		case alone:
			v.aside.put(j)
		}
	}
	return tasks
}

const (
	tendEvery     = 100 * time.Millisecond
	maxAsidePause = time.Minute
)

// tend tells other nodes of declined jobs for as long as there are some. Now and then it lets all
// readers try them again, because a thief may have changed its payload type.
func (v *Queue) tend() {
	a := &v.aside
	a.mu.Lock()
	if time.Since(a.tended) > maxAsidePause {
		a.retry = wait.Backoff{First: time.Second, Max: maxAsidePause}
	}
	retry := a.retry
	a.mu.Unlock()

	for retried := time.Now(); ; {
		if a.added.Swap(false) {
			v.offerAll()
		}
		if !v.engine.Sleep(tendEvery) {
			return
		}

		// Many jobs are tried more seldom, which bounds the work per second.
		if time.Since(retried) >= retry.Peek()+time.Duration(a.n.Load())*time.Millisecond {
			v.retryDeclined()
			retried = time.Now()
			retry.Next()
		}

		a.mu.Lock()
		if a.n.Load() == 0 {
			a.tending, a.retry, a.tended = false, retry, time.Now()
			a.mu.Unlock()
			return
		}
		a.mu.Unlock()
	}
}

// retryDeclined forgets who has declined the jobs, and drops those of tasks that have ended.
func (v *Queue) retryDeclined() {
	for _, j := range v.aside.take("", int(v.aside.n.Load())) {
		next := *j
		next.Declined = nil
		sh := v.shard(j.Number)
		sh.mu.Lock()
		current := recordOf(j).job == j && recordOf(j).state == isReady
		if current {
			recordOf(j).job = &next
		}
		sh.mu.Unlock()
		if current {
			v.place(&next)
		}
	}
}
