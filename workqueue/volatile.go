package workqueue

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/bits"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
)

// volatile is a queue whose tasks are kept by the node where they were submitted,
// their origin: one record per task until its retention has passed.
type volatile struct {
	*executor
	engine     *volatileEngine
	names      namer
	opened     time.Time
	last       atomic.Uint64 // number given last
	claimed    atomic.Uint64 // claim given last
	unfinished atomic.Int64
	pending    atomic.Int64 // bytes of them: see job.size
	offering   atomic.Bool  // offer runs
	spent      atomic.Int64 // tasks that ended while they were ready, since sweep: the executor may have their jobs
	spentBytes atomic.Int64 // of them
	shards     [shards]shard

	thief thief
	aside aside

	mu    sync.Mutex // guards lanes
	lanes map[string]*lane
}

const maxCrashes = 3 // that were charged, after which a task is dead: as in the ledger

// record is what the origin knows of a task. Its shard's mu guards it.
//
// job says which attempt is current, by pointer, and lane and claim which hand-over is: an
// end that names another one changes nothing (T1).
type record struct {
	number  uint64
	begun   job    // the first attempt, which mostly is the only one
	job     *job   // the current attempt; nil when it is finished
	lane    *lane  // away: who has it
	claim   uint64 // away: the number of that hand-over
	timer   *time.Timer
	waiters []chan Result
	ready   readyLink
	state   state
	lost    bool  // the last attempt was, with its worker
	suspect bool  // and the one before: it is given out alone
	crashes uint8 // losses that point at this task
}

func (r *record) local() bool  { return true }
func (r *record) stolen() bool { return false }

// recordOf returns the record of a job, or nil if the job was stolen.
func recordOf(j *job) *record {
	r, _ := j.owner.(*record)
	return r
}

// originOf returns the node that a job was stolen from.
func originOf(j *job) *origin { return j.owner.(*origin) }

// state is where a task is (T2).
type state uint8

const (
	isReady state = iota
	isScheduled
	isRetrying
	isRunning // on this node
	isAway    // another node has it
	isDone
	isDead
	isCancelled
	states
)

func newVolatile(e *volatileEngine, x *executor, index int) *volatile {
	v := &volatile{executor: x, engine: e, names: newNamer(e.self, e.start), opened: time.Now(), lanes: map[string]*lane{}}
	// Ids carry the engine and a number, so each queue counts in a range of its own: an id of
	// another queue must name no task here. Reversed bits halve the ranges as queues are added.
	v.last.Store(bits.Reverse64(uint64(index)))
	for i := range v.shards {
		v.shards[i].pages = map[uint64]*page{}
	}
	v.thief.init(e.env, x, v)
	return v
}

func (v *volatile) shard(number uint64) *shard { return &v.shards[number%shards] }

func (v *volatile) submit(ctx context.Context, _ string, specs []taskSpec) ([]TaskID, error) {
	size := 0
	for i := range specs {
		size += len(specs[i].payload) + len(specs[i].carry)
	}
	if err := v.admit(ctx, len(specs), size); err != nil {
		return nil, err
	}
	ids := make([]TaskID, len(specs))
	now := time.Now()
	for i := range specs {
		ids[i] = v.accept(&specs[i], now)
	}
	return ids, nil
}

// admit makes room for n tasks, with payloads of so many bytes, that accept follows for.
func (v *volatile) admit(ctx context.Context, n, size int) error {
	if ctx.Err() != nil {
		return consensus.NothingDone(context.Cause(ctx))
	}
	if v.engine.ctx.Err() != nil || v.engine.sealed.Load() {
		return consensus.ErrClosed
	}
	// Added first and taken back, since two callers who look first could both be let in.
	tasks, bytes := v.unfinished.Add(int64(n)), v.pending.Add(int64(size))
	if tasks <= int64(v.cfg.MaxReady) && bytes <= maxPending {
		return nil
	}
	v.unfinished.Add(-int64(n))
	v.pending.Add(-int64(size))
	if tasks > int64(v.cfg.MaxReady) {
		return fmt.Errorf("%w: %d tasks of this node are unfinished", ErrFull, v.cfg.MaxReady)
	}
	return fmt.Errorf("%w: unfinished tasks of this node have %d bytes, at most %d are allowed", ErrFull, bytes-int64(size), maxPending)
}

// accept makes the record of a new task.
func (v *volatile) accept(s *taskSpec, now time.Time) TaskID {
	number := v.last.Add(1)
	r := &record{number: number}
	j := &r.begun
	*j = job{
		id: v.names.id(number), number: number, attempt: 1,
		submitted: now.UnixNano(), payload: s.payload, carry: s.carry, owner: r, own: s.own.kept(),
	}
	if !s.deadline.IsZero() {
		j.deadline = later(now, s.deadline.Sub(now))
	}
	// Read before the job is placed: from then on it may be run, ended and forgotten.
	id := j.id
	r.job = j
	sh := v.shard(number)
	sh.mu.Lock()
	sh.forget(now.Sub(v.opened), &v.cfg)
	sh.enter(r)
	later := s.at.After(now)
	if later {
		v.delay(sh, r, isScheduled, s.at.Sub(now))
	}
	sh.mu.Unlock()
	if !later {
		v.place(j)
	}
	return id
}

// later is d after now in Unix ns, or the last moment that can be said so.
func later(now time.Time, d time.Duration) int64 {
	ns := now.UnixNano()
	return ns + min(int64(d), math.MaxInt64-ns)
}

// place puts an own job on the executor, and tells others if there are more than the
// workers here can start.
func (v *volatile) place(j *job) {
	if j.deadline != 0 {
		v.expire(j)
	}
	if j.declined != nil {
		v.setAside(j)
		return
	}
	v.own.Add(1)
	v.add(j)
	v.surplus()
}

// after sets the record's one timer. The shard is locked.
func (v *volatile) after(r *record, d time.Duration, f func()) {
	if r.timer != nil {
		r.timer.Stop()
	}
	r.timer = time.AfterFunc(d, f)
}

// delay keeps the record's job from the executor for a while. The shard is locked.
func (v *volatile) delay(sh *shard, r *record, as state, d time.Duration) {
	sh.move(r, as)
	j, late := r.job, false
	if left := time.Duration(j.deadline - time.Now().UnixNano()); j.deadline != 0 && left < d {
		d, late = left, true // who waits for the task need not wait for its time
	}
	v.after(r, d, func() {
		sh.mu.Lock()
		// Compared with what was delayed: the task may have been cancelled, or have gone on.
		due := r.job == j && r.state == as && v.engine.ctx.Err() == nil
		switch {
		case due && late:
			v.lapse(sh, r)
		case due:
			sh.move(r, isReady)
		}
		sh.mu.Unlock()
		if due && !late {
			v.place(j)
		}
	})
}

// stopTimers keeps delayed tasks from coming back after Close.
func (v *volatile) stopTimers() {
	for i := range v.shards {
		sh := &v.shards[i]
		sh.mu.Lock()
		for r := range sh.records {
			if r.timer != nil {
				r.timer.Stop()
			}
		}
		sh.mu.Unlock()
	}
}

func (v *volatile) begin(ctx context.Context, j *job) (context.Context, context.CancelFunc, bool) {
	late := j.deadline != 0 && time.Now().UnixNano() > j.deadline
	r := recordOf(j)
	if r == nil {
		// It was cancelled, or its origin has started anew or is taken for dead: if that is wrong the
		// origin has it back.
		if !originOf(j).awaits(j) {
			v.release(j)
			return nil, nil, false
		}
		if late {
			originOf(j).end(j, verdict{end: dead, err: textDeadline})
		}
		// Judged by this node's clock and the length of time that travelled with the task.
		return ctx, func() {}, !late
	}
	// No longer for others to take, whatever comes next.
	v.own.Add(-1)
	sh := v.shard(j.number)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if r.job != j || r.state != isReady {
		return nil, nil, false // cancelled
	}
	if late {
		v.lapse(sh, r)
		return nil, nil, false
	}
	sh.move(r, isRunning)
	return ctx, func() {}, true
}

const textDeadline = "deadline"

func (v *volatile) end(j *job, verdict verdict) {
	if v.engine.ctx.Err() != nil {
		return // it was interrupted by Close: nobody is told
	}
	r := recordOf(j)
	if r == nil {
		originOf(j).end(j, verdict)
		return
	}
	sh := v.shard(j.number)
	sh.mu.Lock()
	// Cancelled, or an earlier attempt: the first end of the current one counts and no other.
	if r.job != j || r.state != isRunning {
		sh.mu.Unlock()
		return
	}
	next := v.conclude(sh, r, verdict, v.engine.self)
	sh.mu.Unlock()
	if next != nil {
		v.place(next)
	}
}

// release hands back what was stolen and not started.
func (v *volatile) release(j *job) { originOf(j).end(j, verdict{end: snooze}) }

// conclude ends the current attempt and returns the job of the next one if that is
// to start at once. It is the only place where an attempt's end counts; the caller
// has checked that it is the current one. The shard is locked.
func (v *volatile) conclude(sh *shard, r *record, d verdict, node string) *job {
	res := Result{Err: d.err, Attempts: int(r.job.attempt), Node: node}
	switch d.end {
	case done:
		res.State, res.Value = "done", d.result
		v.finish(sh, r, isDone, res)
		return nil
	case discard:
		res.State = "discarded"
		v.finish(sh, r, isDone, res)
		return nil
	case dead:
		res.State = "dead"
		v.finish(sh, r, isDead, res)
		return nil
	}
	if d.undecodable() {
		return v.again(sh, r, r.declinedJob(&d), isReady, 0)
	}
	// A copy, because the old job may still be in somebody's hands.
	next := *r.job
	as := isScheduled
	if d.end == retry {
		next.attempt++
		next.failed++
		as = isRetrying
	}
	// Whoever ends, however badly, has not killed its node. What is handed back unstarted has no delay.
	if d.end == retry || d.delay > 0 {
		r.lost, r.suspect, r.crashes = false, false, 0
		next.declined = nil
	}
	if len(d.checkpoint) > 0 {
		v.pending.Add(int64(len(d.checkpoint) - len(next.checkpoint)))
		next.checkpoint = d.checkpoint
	}
	return v.again(sh, r, &next, as, d.delay)
}

// again makes next the current job. It returns it if it is to start at once. The shard is locked.
func (v *volatile) again(sh *shard, r *record, next *job, as state, d time.Duration) *job {
	r.job, r.lane = next, nil
	if d > 0 {
		v.delay(sh, r, as, d)
		return nil
	}
	sh.move(r, isReady)
	return next
}

// finish ends the task. The shard is locked.
func (v *volatile) finish(sh *shard, r *record, as state, res Result) {
	sh.move(r, as)
	sh.ended[as]++
	if r.timer != nil {
		r.timer.Stop()
		r.timer = nil
	}
	for _, w := range r.waiters {
		// Under the lock, so that a waiter that gives up is either gone from the list or served.
		w <- res // has room for the one result
	}
	r.waiters = nil
	// The record goes, and its first job with the payload.
	e := sh.entry(r.number)
	*e = entry{by: r.lane, attempts: uint32(res.Attempts), state: as}
	if !plain(&res) {
		kept := res // or every result would be made on the heap
		e.result = &kept
		sh.archive(as).kept += resultSize(&kept)
	}
	v.pending.Add(-int64(r.job.size()))
	v.unfinished.Add(-1)
	r.job, r.lane = nil, nil
	now := time.Since(v.opened)
	sh.archive(as).tasks.push(finished{r.number, now})
	sh.forget(now, &v.cfg)
}

// plain reports whether an entry says it all.
func plain(r *Result) bool { return r.State == "done" && len(r.Value) == 0 && r.Err == "" }

// resultSize is the bytes that are kept for a result; nil has none.
func resultSize(r *Result) int {
	if r == nil {
		return 0
	}
	return len(r.Value) + len(r.Err)
}

// result is that of a finished task.
func (v *volatile) result(e *entry) Result {
	if e.result != nil {
		return *e.result
	}
	node := v.engine.self
	if e.by != nil {
		node = e.by.peer
	}
	return Result{State: "done", Attempts: int(e.attempts), Node: node}
}

func (v *volatile) wait(ctx context.Context, id TaskID) (Result, error) {
	node, start, number, ok := parseVolatileID(id)
	if !ok {
		return Result{}, ErrNotFound
	}
	// Only its origin knows a volatile task.
	if node != v.engine.self {
		return v.engine.waitAt(ctx, node, &waitRequest{queue: v.queue, start: start, number: number})
	}
	if start != v.engine.start {
		return Result{}, ErrNotFound
	}
	return v.waitHere(ctx, number)
}

// waitHere looks at the task and enters the waiter under one lock, so that the end cannot come
// between the two.
func (v *volatile) waitHere(ctx context.Context, number uint64) (Result, error) {
	sh := v.shard(number)
	sh.mu.Lock()
	sh.forget(time.Since(v.opened), &v.cfg)
	e := sh.entry(number)
	if e == nil {
		sh.mu.Unlock()
		return Result{}, ErrNotFound
	}
	if e.record == nil {
		defer sh.mu.Unlock()
		return v.result(e), nil
	}
	r, ended := e.record, make(chan Result, 1)
	r.waiters = append(r.waiters, ended)
	sh.mu.Unlock()
	select {
	case res := <-ended:
		return res, nil
	case <-ctx.Done():
		sh.mu.Lock()
		defer sh.mu.Unlock()
		r.waiters = slices.DeleteFunc(r.waiters, func(c chan Result) bool { return c == ended })
		return Result{}, context.Cause(ctx)
	case <-v.engine.ctx.Done():
		return Result{}, consensus.ErrClosed
	}
}

// cancel finishes the task at once, whatever its handler does. The handler is told after the shard
// is unlocked, because lanes are locked before shards.
func (v *volatile) cancel(_ context.Context, id TaskID, reason string) error {
	node, start, number, ok := parseVolatileID(id)
	if !ok || node != v.engine.self || start != v.engine.start {
		return ErrNotFound
	}
	sh := v.shard(number)
	sh.mu.Lock()
	e := sh.entry(number)
	if e == nil || e.record == nil {
		sh.mu.Unlock()
		return ErrNotFound
	}
	r := e.record
	was, begun, thief, claim := r.state, r.job, r.lane, r.claim
	started := int(begun.attempt)
	// An attempt that has not begun is none.
	if was != isRunning && was != isAway {
		started--
	}
	v.finish(sh, r, isCancelled, Result{State: "cancelled", Err: reason, Attempts: started})
	sh.mu.Unlock()
	switch was {
	case isReady:
		v.outdated(begun)
	case isRunning:
		v.executor.recall(func(j *job) bool { return j == begun })
	case isAway:
		v.recall(thief, claim)
	}
	return nil
}

// stats looks at one shard after the other. A task never changes its shard, so each is counted
// once, although the sums are of no single moment.
func (v *volatile) stats(context.Context) (s Stats, err error) {
	for i := range v.shards {
		sh := &v.shards[i]
		sh.mu.Lock()
		c, ended := sh.count, sh.ended
		s.Oldest = max(s.Oldest, sh.ready.oldest(time.Now()))
		sh.mu.Unlock()
		s.Ready += c[isReady]
		s.Scheduled += c[isScheduled]
		s.Retry += c[isRetrying]
		s.Running += c[isRunning] + c[isAway]
		s.Dead += c[isDead]
		s.Done += c[isDone]
		s.Succeeded += ended[isDone]
		s.Failed += ended[isDead] + ended[isCancelled]
	}
	s.Stolen = int(v.claimed.Load())
	s.Undecodable = min(int(v.aside.n.Load()), s.Ready)
	s.Nodes, s.Settings = v.thieves(), v.cfg.settings
	return s, nil
}

// thieves says what other nodes have of this one's tasks, by name.
func (v *volatile) thieves() (all []NodeLoad) {
	v.mu.Lock()
	lanes := slices.Collect(maps.Values(v.lanes))
	v.mu.Unlock()
	for _, l := range lanes {
		l.mu.Lock()
		if l.taken > 0 {
			all = append(all, NodeLoad{Node: l.peer, Running: len(l.out), Taken: l.taken})
		}
		l.mu.Unlock()
	}
	slices.SortFunc(all, func(a, b NodeLoad) int { return strings.Compare(a.Node, b.Node) })
	return all
}
