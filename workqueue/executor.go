package workqueue

import (
	"bytes"
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/deque"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/recorder"
)

// job is one attempt of a task on the node that runs it, or may.
//
// It is made anew for every attempt, so that whoever still has the job of an earlier one can
// be told from who has the current one by comparing pointers: nothing in it is ever changed
// after it was put on the executor.
type job struct {
	id         TaskID
	number     uint64        // in the ledger, or at the origin
	claim      machine.Token // or the number of its hand-over, at a thief
	attempt    int32
	failed     int32 // attempts that failed before
	orderKey   string
	submitted  int64 // Unix ns
	deadline   int64 // Unix ns; 0 is none
	payload    []byte
	checkpoint []byte
	carry      string     // encoded observe.Task.Carry
	own        *allowance // nil if it has nothing of its own
	declined   *declined  // volatile: nil unless a reader could not decode it

	owner owner
	start uint64 // volatile: of the origin's engine
}

// owner is where a job comes from: the claims of a durable queue, the record of a volatile task of
// this node, or the node that a volatile task was stolen from.
type owner interface {
	// local reports whether this node keeps the task, so that the job cannot be handed back.
	local() bool
	// stolen reports whether the task was taken from another node.
	stolen() bool
}

// size is the bytes of the job that count against limits.
func (j *job) size() int { return len(j.payload) + len(j.checkpoint) + len(j.carry) }

// ending says how an attempt ended.
type ending uint8

const (
	done    = ending(machine.EndDone)
	retry   = ending(machine.EndRetry)
	dead    = ending(machine.EndDead)
	discard = ending(machine.EndDiscard)
	snooze  = ending(machine.EndRelease) // also: handed back unstarted
)

func (e ending) String() string {
	return [...]string{done: "done", retry: "retry", dead: "dead", discard: "discarded", snooze: "snoozed"}[e]
}

// verdict is the end of one attempt. Handlers end in five ways and the ledger knows the same
// five, so that an end can be handed on as it is.
type verdict struct {
	end        ending
	delay      time.Duration // before the next attempt
	err        string
	result     []byte
	checkpoint []byte
	reader     uint64 // that could not decode the payload; not sent to a volatile task's origin
}

// cloned returns a verdict that does not alias a message, the bytes of which are used again for
// the next one, while a record keeps its verdict for an hour.
func (v verdict) cloned() verdict {
	v.result, v.checkpoint = bytes.Clone(v.result), bytes.Clone(v.checkpoint)
	return v
}

// keeper keeps the records of a queue's tasks: the ledger, or the node where they
// were submitted.
type keeper interface {
	// submit submits all or none; once names the call, "" does not.
	submit(ctx context.Context, once string, specs []taskSpec) ([]TaskID, error)
	wait(ctx context.Context, id TaskID) (Result, error)
	cancel(ctx context.Context, id TaskID, reason string) error
	stats(ctx context.Context) (Stats, error)
	// begin says whether the job may still start, and returns the ctx of its handler.
	begin(ctx context.Context, j *job) (context.Context, context.CancelFunc, bool)
	// end reports an attempt. It does not block.
	end(j *job, v verdict)
	// release hands back what was not started. It does not block.
	release(j *job)
	// hungry is told that the executor runs low, or that its workers changed. It does not block.
	hungry()
}

// options is the Config of a queue with its defaults applied.
type options struct {
	durable     bool
	MaxAttempts int
	Backoff     func(attempt int, err error) time.Duration
	Lease       time.Duration
	Timeout     time.Duration
	MaxReady    int
	Concurrency int
	AtMostOnce  bool
	Steal       stealOptions
	settings    Settings // as this node has configured them
}

// stealOptions has the fields of workqueue.Steal.
type stealOptions struct {
	Off, SameZone bool
	Batch         int
}

// executor has the jobs of one queue that are ready on this node, and the workers who
// run them. Jobs come in through the inbox. Where they are brief a worker moves some to its
// ring, from which idle workers steal, and runs them in a [stint]: so it writes nothing for a
// single job that others write, too.
//
// Who finds nothing parks. Who adds a job, to the inbox or to a ring, wakes one worker, unless
// one is searching already; who finds a job while it searches wakes the next. A job can be found
// before its adder looks for parked workers, and parking is announced before the last look for
// jobs: one of the two sees the other. Who searches steals, and those are few however many
// workers there are: see [deque.Searchers]. The others steal once in [rounds].
type executor struct {
	queue   string
	cfg     options
	env     *env
	keeper  keeper
	inbox   inbox
	readers readers
	metrics *recorder.Queue
	dead    obituary // tasks that died at a handler here
	unread  obituary // those whose payload it could not read

	own       atomic.Int64 // ready jobs whose records are here; the others were given to this node
	stocked   atomic.Int32 // workers that may have jobs in their rings, or on the way there
	parked    atomic.Int32
	searching deque.Searchers
	running   atomic.Int32              // workers in a stint
	lent      atomic.Int32              // workers of the crew that run one task
	stuck     atomic.Int32              // workers that take nothing more: their handler was given up, or they had one task
	ending    atomic.Int32              // Handle calls that have ended, and wait for their handlers
	service   atomic.Int64              // mean ns of an attempt; 0 is not measured yet
	low       atomic.Int64              // with as few ready jobs the keeper is told
	workers   atomic.Pointer[[]*worker] // replaced as a whole, under mu

	mu    sync.Mutex // guards what follows, and who replaces workers
	idle  []*worker
	staff []*worker // all whose handlers may be running, the dismissed included

	shedder  *time.Timer // calls shed
	watching atomic.Bool // shed will be called
	closed   atomic.Bool // and not again
}

// newExecutor returns the executor of a queue. Its keeper must be set before it is used.
func newExecutor(e *env, queue string, cfg options) *executor {
	// The timer is made stopped: only watch may start it, or an executor that never had a job
	// would wake up for ever.
	x := &executor{queue: queue, cfg: cfg, env: e, metrics: e.hooks.Queue(queue)}
	x.searching.Processors = runtime.GOMAXPROCS(0)
	x.workers.Store(new([]*worker))
	x.shedder = time.AfterFunc(time.Hour, x.shed)
	x.shedder.Stop()
	return x
}

func (x *executor) crew() []*worker { return *x.workers.Load() }

// workerCount is how many workers take jobs.
func (x *executor) workerCount() int { return len(x.crew()) }

// ready is how many jobs wait to be started, but for those that a worker is moving just now.
func (x *executor) ready() int {
	n := x.inbox.len()
	if x.stocked.Load() == 0 { // one look, for what may be thousands of rings
		return n
	}
	for _, w := range x.crew() {
		n += w.ring.Len()
	}
	return n
}

// empty reports whether no job waits, nor is being moved to a ring.
func (x *executor) empty() bool { return x.inbox.len() == 0 && x.stocked.Load() == 0 }

// add makes jobs ready and wakes a worker.
func (x *executor) add(jobs ...*job) {
	x.inbox.push(jobs...)
	x.wake()
}

// addForeign adds what was given to this node, or hands it back if nobody works here any more.
func (x *executor) addForeign(jobs ...*job) {
	x.add(jobs...)
	// Looked at after the job was added: dismiss takes the crew away before it unloads, so one
	// of the two sees the other, and no job is left where nobody works.
	if len(x.crew()) == 0 {
		x.unload()
	}
	x.watch()
}

// addChunk is addForeign for jobs that lie side by side.
func (x *executor) addChunk(jobs []job) {
	var buf [refill]*job
	for part := range slices.Chunk(jobs, refill) {
		for i := range part {
			buf[i] = &part[i]
		}
		x.addForeign(buf[:len(part)]...)
	}
}

const (
	shedAfter  = 250 * time.Millisecond // in which a job should have been started here
	targetTime = 50 * time.Millisecond  // of work is worth keeping ahead
	targetMax  = 512                    // claims, however short the tasks are
)

// watch sees to it that shed looks at what waits here.
func (x *executor) watch() {
	// One timer a queue and not one a job: tasks come by the hundred thousand a second.
	if !x.watching.Load() && !x.empty() && x.watching.CompareAndSwap(false, true) {
		x.shedder.Reset(shedAfter)
		if x.closed.Load() { // which may have stopped the timer just before
			x.shedder.Stop()
		}
	}
}

// close ends the timer.
func (x *executor) close() {
	x.closed.Store(true)
	x.shedder.Stop()
}

// shed hands back what was taken when tasks were short, and now waits behind long ones.
func (x *executor) shed() {
	ready := int64(x.ready())
	// Never more than what others gave us: our own tasks have nowhere else to go, since this
	// node keeps their records.
	surplus := min(ready-int64(x.target())+int64(x.running.Load()), ready-x.own.Load())
	for buf := make([]*job, refill); surplus > 0; {
		n := x.pull(buf[:min(int64(len(buf)), surplus)])
		x.handBack(buf[:n])
		if surplus -= int64(n); n == 0 {
			break
		}
	}
	x.watching.Store(false)
	x.watch()
}

// target is how many jobs the node wants to have, running ones included.
func (x *executor) target() int {
	if len(x.crew()) == 0 {
		return 0
	}
	return max(x.hands(), x.ahead(targetTime, targetMax))
}

// hands is how many jobs can run here at once.
func (x *executor) hands() int { return len(x.crew()) - int(x.stuck.Load()) + x.former() }

// former is how many handlers still run although their Handle calls have ended. Their jobs count as
// running here, and must not keep others from the crew.
func (x *executor) former() (n int) {
	if x.ending.Load() == 0 {
		return 0
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, w := range x.staff {
		if w.pool.stopped() && w.began.Load() != 0 {
			n++
		}
	}
	return n
}

// handBack releases the jobs that were given to this node, and adds its own again.
func (x *executor) handBack(jobs []*job) {
	for _, j := range jobs {
		// pull does not tell foreign jobs from own ones, so own ones may come along.
		if j.owner.local() {
			x.add(j)
			continue
		}
		x.keeper.release(j)
	}
}

// wake wakes a parked worker if nobody is looking for work.
func (x *executor) wake() {
	// The first look is one load, because nearly always nobody is parked. One searcher is enough:
	// who finds work while it searches wakes the next, so that the crew wakes up one by one and
	// as fast as there is work, and never all at once for one job.
	if x.parked.Load() == 0 || !x.searching.First() {
		return
	}
	x.mu.Lock()
	n := len(x.idle)
	if n == 0 {
		// Under the lock: who parks next must not find a searcher that does not search, or nobody would
		// wake it for what comes then.
		x.searching.Leave()
		x.mu.Unlock()
		return
	}
	// The one that parked last: its stack and the jobs' memory are most likely still in the caches.
	w := x.idle[n-1]
	x.idle = x.idle[:n-1]
	x.parked.Add(-1)
	x.mu.Unlock()
	w.wakeup <- struct{}{} // has room: only who was idle is woken, and once
}

// unpark takes w off the idle list; false: somebody has, and wakes it.
func (x *executor) unpark(w *worker) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	i := slices.Index(x.idle, w)
	if i < 0 {
		return false
	}
	x.idle = slices.Delete(x.idle, i, i+1)
	x.parked.Add(-1)
	return true
}

// pull takes up to len(buf) ready jobs, from the inbox and then from the rings.
func (x *executor) pull(buf []*job) int {
	// The inbox first: what lies in a ring will be run soon by the ring's own worker.
	n := x.inbox.take(buf)
	for _, w := range x.crew() {
		for n < len(buf) {
			// again says that another thief was quicker, not that the ring is empty.
			k, again := w.ring.Steal(buf[n:])
			if n += k; k == 0 && !again {
				break
			}
		}
	}
	return n
}

// ahead is how many jobs the workers finish within d: the measure of prefetching.
func (x *executor) ahead(d time.Duration, limit int) int {
	mean := x.service.Load()
	if mean == 0 {
		return 0
	}
	crew := x.crew()
	hands := len(crew) - int(x.lent.Load()) // who runs one task needs none ahead
	// While nobody has finished, the mean is about the past. A crew that is stuck in long tasks
	// would otherwise go on taking tasks that others could start at once.
	if int(x.running.Load()) >= len(crew) { // what runs now may be longer than what has run
		mean = max(mean, youngest(crew))
	}
	return int(min(int64(max(hands, 0))*int64(d)/mean, int64(limit)))
}

// youngest returns for how long the stint that began last has lasted.
func youngest(crew []*worker) int64 {
	last := int64(0)
	for _, w := range crew {
		began := w.began.Load()
		if began == 0 {
			return 0
		}
		last = max(last, began)
	}
	return time.Now().UnixNano() - last // a rough measure: a step of the clock does no harm
}
