package workqueue

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// declined records which readers could not decode a volatile task. It is never changed.
type declined struct {
	by  []string // sorted
	err string   // of the last one
}

// with returns a copy with one more reader. d may be nil.
func (d *declined) with(reader, err string) *declined {
	by := []string{reader}
	if d != nil {
		by = append(by, d.by...)
	}
	slices.Sort(by)
	return &declined{slices.Compact(by), err}
}

// A reader is this node with its payload types, or one start of a thief.
func localReader(id uint64) string { return fmt.Sprint(id) }
func (l *lane) reader() string     { return fmt.Sprint(l.boot, " ", l.peer) }

// aside holds the ready jobs of a volatile queue that some reader has declined. They stay off the
// executor, where that reader would take them again at once. Its lock is taken after all others.
type aside struct {
	n     atomic.Int64
	added atomic.Bool // since the other nodes were last told

	mu      sync.Mutex        // guards what follows
	groups  map[string][]*job // by the readers that have declined them
	tending bool
	pause   time.Duration // before the next retry of all
	tended  time.Time     // when tend last returned
}

func (a *aside) put(j *job) {
	key := strings.Join(j.declined.by, "\n")
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.groups == nil {
		a.groups = map[string][]*job{}
	}
	a.groups[key] = append(a.groups[key], j)
	a.n.Add(1)
}

// take removes up to n jobs that a reader has not declined.
func (a *aside) take(reader string, n int) (jobs []*job) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for key, group := range a.groups {
		if slices.Contains(group[0].declined.by, reader) {
			continue
		}
		k := min(n-len(jobs), len(group))
		jobs = append(jobs, group[:k]...)
		clear(group[:k])
		if a.groups[key] = group[k:]; k == len(group) {
			delete(a.groups, key)
		}
	}
	a.n.Add(-int64(len(jobs)))
	return jobs
}

// declinedJob returns the job that follows a declined one, in the same attempt. The record's shard
// is locked, and so is its lane if it has one.
func (r *record) declinedJob(d *verdict) *job {
	reader := localReader(d.reader)
	if r.lane != nil {
		reader = r.lane.reader()
	}
	next := *r.job
	next.declined = next.declined.with(reader, d.err)
	return &next
}

// setAside keeps a declined job for the readers that have not tried it.
func (v *volatile) setAside(j *job) {
	a := &v.aside
	a.put(j)
	a.added.Store(true)
	a.mu.Lock()
	start := !a.tending
	a.tending = true
	a.mu.Unlock()
	if start {
		v.engine.run(v.tend)
	}
	if v.parked.Load() > 0 {
		v.reclaim()
	}
}

// reclaim gives the workers here some of the jobs that only others have declined.
func (v *volatile) reclaim() {
	if v.aside.n.Load() == 0 {
		return
	}
	if jobs := v.aside.take(localReader(v.readers.id.Load()), v.workerCount()); len(jobs) > 0 {
		v.own.Add(int64(len(jobs)))
		v.add(jobs...)
	}
}

// handOverDeclined is handOver for the jobs that only other readers have declined. The lane is locked.
func (v *volatile) handOverDeclined(l *lane, want int) (tasks []parcel) {
	for size, full := 0, false; !full && len(tasks) < min(want, stealBatch) && v.aside.n.Load() > 0; {
		jobs := v.aside.take(l.reader(), 1)
		if len(jobs) == 0 {
			break
		}
		j := jobs[0]
		if size += j.size(); size > stealBytes && len(tasks) > 0 {
			v.aside.put(j)
			break
		}
		p, given, alone := v.assign(l, j, time.Now(), len(tasks) > 0)
		switch full = alone; {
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
func (v *volatile) tend() {
	a := &v.aside
	a.mu.Lock()
	if time.Since(a.tended) > maxAsidePause {
		a.pause = time.Second
	}
	pause := a.pause
	a.mu.Unlock()
	for retried := time.Now(); ; {
		if a.added.Swap(false) {
			v.offerAll()
		}
		if !v.engine.sleep(tendEvery) {
			return
		}
		// Many jobs are tried more seldom, which bounds the work per second.
		if time.Since(retried) >= pause+time.Duration(a.n.Load())*time.Millisecond {
			v.retryDeclined()
			retried, pause = time.Now(), min(2*pause, maxAsidePause)
		}
		a.mu.Lock()
		if a.n.Load() == 0 {
			a.tending, a.pause, a.tended = false, pause, time.Now()
			a.mu.Unlock()
			return
		}
		a.mu.Unlock()
	}
}

// retryDeclined forgets who has declined the jobs, and drops those of tasks that have ended.
func (v *volatile) retryDeclined() {
	for _, j := range v.aside.take("", int(v.aside.n.Load())) {
		next := *j
		next.declined = nil
		sh := v.shard(j.number)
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
