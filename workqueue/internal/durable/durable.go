package durable

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/internal/callctx"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/lag"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/workqueue/internal/check"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
	"github.com/clatter-go/clatter/workqueue/internal/steal"
	"github.com/clatter-go/clatter/workqueue/internal/taskid"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// Queue is a queue whose tasks are in the ledger.
type Queue struct {
	*executor.Executor
	engine  *Engine
	lease   *lease
	awaited awaited
	Thief   steal.Thief
	refusal lastRefusal // of a request for tasks

	borrowed atomic.Int64              // tasks of other nodes' claims that wait or run here
	supplied atomic.Pointer[time.Time] // when the node was last given tasks
	given    atomic.Int64              // tasks, since the thief last looked for other workers
	debts    atomic.Uint64             // that were asked for
	drain    atomic.Int64              // Workers.Drain of the last Handle call

	hadWorkers atomic.Bool

	checkingLosses atomic.Bool // see checkLosses
	unloaded       atomic.Bool // another Queue may have its name by now

	// The thief's own: see prospects.
	colleagues map[string]bool
	counted    time.Time

	mu      sync.Mutex // guards what follows
	outbox  []*submission
	outsize int // bytes of it
	sending int // Submit commands that are on their way, or will be at once
	aloft   int // tasks in them
	hand    *hand
	crons   map[string]*timetable
	taken   map[string]int // by node: tasks that it was ever lent or transferred

	declared   declared
	configured command.QueueSettings // by this process
	explicit   command.Setting       // those of them that it has set
}

func newDurable(e *Engine, x *executor.Executor) *Queue {
	d := &Queue{Executor: x, engine: e, lease: e.lease(x.Options.Lease)}
	d.declared.turn = make(chan struct{}, 1)
	d.awaited.init(d)
	d.Thief.Init(e.Env, x, d)
	d.taken = map[string]int{}
	d.lease.queues = append(d.lease.queues, d)
	return d
}

// refused turns an answer that is not OK into an error.
func refused(res command.Result) error {
	switch res.Code {
	case command.OK:
		return nil
	case command.Full:
		err := fmt.Errorf("%w: at most %d %s", queuetype.ErrFull, res.N, display.Text(res.Exhausted()))
		if res.RefusedBy() != command.NoBound {
			return executor.AtLimit(err)
		}
		if !atMaxReady(res) {
			return err
		}
		return fmt.Errorf("%w; try again later, add workers or raise MaxReady", err)
	case command.NotFound:
		return queuetype.ErrNotFound
	case command.WindowFull:
		return fmt.Errorf("%w: at most %d %s", consensus.ErrOverloaded, res.N, display.Text(res.Exhausted()))
	case command.KeyTaken, command.KeysFull, command.Stale:
		return session.Refused("refused", res)
	case command.NoSession:
		return consensus.ErrSessionExpired
	case command.Invalid:
		if denied := outcome.ParseDenied(string(res.Body)); denied != nil { // a part of a batch
			return denied
		}
		return fmt.Errorf("%w: %s", consensus.ErrInvalid, display.Text(string(res.Body)))
	}
	return fmt.Errorf("the cluster answered with code %d: another version runs there", res.Code)
}

// atMaxReady reports whether a queue's MaxReady has refused a command. That limit has no BoundID, but the
// texts of refusals never change.
func atMaxReady(res command.Result) bool {
	return res.Code == command.Full && strings.HasPrefix(res.Exhausted(), "tasks of the queue that are not started")
}

// Cancel has its answer read by judge, also the one that consensus.Retry gets later: a caller sees
// the same error whenever it comes.
func (d *Queue) Cancel(ctx context.Context, id queuetype.TaskID, reason string) error {
	n, ok := taskid.ParseDurable(id)
	if !ok {
		return queuetype.ErrNotFound
	}
	if err := d.checkOwns(ctx, n); err != nil {
		return err
	}
	judge := func(res command.Result) (any, error) {
		var t command.TaskResult
		if res.Code == command.Conflict && command.Decode(res.Body, &t) == nil {
			return nil, check.Finished(t.State)
		}
		return nil, refused(res)
	}
	res, err := d.engine.Ledger.Do(ctx, command.OpCancelTask, &command.CancelTask{ID: n, Reason: reason, Queue: d.Name})
	session.OnRetry(err, judge)
	if err == nil {
		_, err = judge(res)
	}
	return err
}

// checkOwns returns ErrNotFound for a task of another queue while the cluster is at version 1, where
// a command cannot name the queue. A task never changes its queue, so a read is enough.
func (d *Queue) checkOwns(ctx context.Context, id command.TaskID) error {
	if err := d.engine.RequireSecond(ctx); !errors.Is(err, consensus.ErrVersion) {
		return err
	}
	_, _, err := d.awaited.ask(ctx, id)
	return err
}

// submission is one Submit or SubmitAll.
type submission struct {
	headroom command.Headroom // of the caller

	queue *Queue
	tasks []command.TaskSpec
	made  time.Time // the delays and deadlines of tasks count from it
	size  int
	once  command.OnceKey // flies alone then
	done  chan struct{}   // closed: what follows is final
	ids   []queuetype.TaskID
	err   error
	place place

	flight *flight // under durable.mu; nil while it is in the outbox
}

// flight is the submissions of one queue that are sent together, as a command or as a part of one.
type flight struct {
	queue *Queue
	subs  []*submission
	tasks int
	size  int

	// Guarded by Queue.mu.
	callers   int             // that still wait
	abandoned context.Context // of the last caller, once all have given up
	attempt   *attempt        // nil until it is sent
}

func (f *flight) load() load { return load{f.tasks, f.size + len(f.queue.Name)} }

// The leader lets locks overtake tasks, but what a node has on its way shares streams and processors
// with them all the same. Too little, and the voters have nothing to do while a commit is under way
// (BenchmarkLockBesideTasks and BenchmarkDurableTasks in package node).
const (
	flights         = 4         // at once: with one, whoever just missed it would wait for two
	fullFlights     = 16        // at once, while small submissions fill more than one
	flightTasks     = 512       // in all of them
	flightBytes     = 128 << 10 // of one; on a slow link, renewals wait for a whole command
	maxWaiting      = 16384     // submissions in the outbox
	maxWaitingBytes = 64 << 20  // and theirs
	taskBytes       = 64        // about what a task takes beside its payload
	maxCommand      = 2 << 20   // bytes that the cluster accepts in one command
)

// Submit leaves the tasks in the outbox and waits until a flight has taken them along. Delays and
// deadlines are durations from here on, shortened by the time that the command waits on this node.
func (d *Queue) Submit(ctx context.Context, once string, specs []executor.Spec) ([]queuetype.TaskID, error) {
	if ctx.Err() != nil {
		return nil, consensus.NothingDone(context.Cause(ctx))
	}
	if err := d.supports(ctx, specs...); err != nil {
		return nil, err
	}
	s := &submission{queue: d, done: make(chan struct{}), tasks: make([]command.TaskSpec, len(specs)), once: named(d.Name, once, specs)}
	s.made, s.headroom = time.Now(), callctx.Headroom(ctx)
	for i := range specs {
		s.tasks[i] = ledgerTask(&specs[i], s.made)
		s.size += sizeOf(&s.tasks[i])
	}
	s.size += len(specs[0].Carry) // all have the same, which is sent once
	if s.size > maxCommand {      // the estimate is too high to refuse by
		if size := len(command.Encode(&command.Submit{Queue: d.Name, Tasks: s.tasks})); size > maxCommand {
			return nil, fmt.Errorf("%w; %s", check.TooLarge("the batch with the keys and options of its tasks", size, maxCommand), check.SplitBatch)
		}
	}
	d.mu.Lock()
	// A bound that is met means that the cluster does not commit. Waiting here would only move
	// the queue into goroutines.
	if n, size := len(d.outbox), d.outsize; n >= maxWaiting || n > 0 && size+s.size > maxWaitingBytes {
		d.mu.Unlock()
		return nil, fmt.Errorf("%w: %d submits of this node wait to be sent, with %d bytes", consensus.ErrOverloaded, n, size)
	}
	d.outbox, d.outsize = append(d.outbox, s), d.outsize+s.size
	// The caller starts the sender and does not send itself: it must be free to give up.
	backlog := s.size <= 2*flightBytes && d.outsize > flightBytes && d.aloft < flightTasks
	start := d.sending < flights || backlog && d.sending < fullFlights
	if start {
		d.sending++
	}
	d.mu.Unlock()
	if start {
		d.schedule()
	}
	select {
	case <-s.done:
		return s.outcome(nil)
	case <-ctx.Done():
		return d.abandon(ctx, s)
	}
}

// sizeOf estimates the encoded size of a task without its carry.
func sizeOf(t *command.TaskSpec) int {
	n := taskBytes + len(t.Payload) + len(t.Unique) + len(t.OrderKey) + len(t.FairKey) + len(t.GroupQueue) + 10*len(t.After)
	for _, label := range t.Needs {
		n += len(label) + 2
	}
	return n
}

func ledgerTask(s *executor.Spec, now time.Time) command.TaskSpec {
	t := command.TaskSpec{
		Payload: s.Payload, Priority: uint8(s.Priority), Unique: s.Unique, Window: uint64(s.Window), OrderKey: s.OrderKey, UntilStart: s.UntilStart,
		Carry: s.Carry, Own: command.Allowance{Attempts: uint32(s.Limits.Attempts), Timeout: uint64(s.Limits.Timeout)},
	}
	if !s.At.IsZero() {
		t.Delay = uint64(max(s.At.Sub(now), 0))
	}
	// Lengths and not times of day travel, since the cluster's clock is not the caller's.
	if !s.Deadline.IsZero() {
		t.Deadline = uint64(max(s.Deadline.Sub(now), 1)) // 0 would be none
	}
	addDemands(&t, s.Constraints)
	return t
}

// turnAway ends the calls whose tasks are in the outbox when the engine has closed: nobody sends
// them any more.
func (d *Queue) turnAway() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sending--
	for _, s := range d.outbox {
		s.err = consensus.ErrClosed
		close(s.done)
	}
	d.outbox, d.outsize = nil, 0
}

// abandon ends a call whose ctx has ended. If no other caller waits for its command, the
// command is given up, and its outcome is known at once.
func (d *Queue) abandon(ctx context.Context, s *submission) ([]queuetype.TaskID, error) {
	cause := context.Cause(ctx)
	d.mu.Lock()
	f := s.flight
	// Never sent, so that nothing can have happened.
	if f == nil {
		for i, o := range d.outbox {
			if o == s {
				d.outbox, d.outsize = append(d.outbox[:i], d.outbox[i+1:]...), d.outsize-s.size
				break
			}
		}
		d.mu.Unlock()
		return nil, d.engine.Ledger.Unserved(ctx)
	}
	f.callers--
	last, a := f.callers == 0, f.attempt
	if last {
		f.abandoned = ctx
	}
	d.mu.Unlock()
	// Others wait for the same command, so it goes on; this caller alone can no longer know.
	if !last || a != nil && !a.leave(cause) {
		return nil, s.unknown(cause)
	}
	// Soon: the flight is not sent, or its Do returns with the outcome as far as it is known.
	<-s.done
	return s.outcome(cause)
}

// schedule starts a sender that d.sending already counts.
func (d *Queue) schedule() {
	var started bool
	if d.engine.combines() {
		started = d.engine.submits.add(d)
	} else {
		started = d.engine.Go(d.send)
	}
	if !started {
		d.turnAway()
	}
}

// land ends a flight that the engine's combiner has boarded, and schedules the next.
func (d *Queue) land(f *flight) {
	d.mu.Lock()
	d.aloft -= f.tasks
	more := len(d.outbox) > 0
	if !more {
		d.sending--
	}
	d.mu.Unlock()
	if more {
		d.schedule()
	}
}

// send sends what is in the outbox, one command after the other, until it is empty:
// what queues while all are on their way goes with the next.
func (d *Queue) send() {
	for {
		// The callers that one answer has woken submit again at the same time. Without this the
		// first of them would fly alone, and the others would wait for its landing: two commits.
		lag.Yield()
		f := d.board()
		if f == nil {
			return
		}
		d.flyAlone(f, f.subs)
		d.mu.Lock()
		d.aloft -= f.tasks
		d.mu.Unlock()
	}
}

// board takes the next flight from the outbox; nil: it is empty, or enough is on its way and
// whoever lands next boards the rest.
func (d *Queue) board() *flight {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := &flight{queue: d}
	n, size := 0, 0
	for _, s := range d.outbox {
		// A single large submission flies alone, since it must fly at all.
		if d.aloft+f.tasks > 0 && d.aloft+f.tasks+len(s.tasks) > flightTasks {
			break
		}
		// A OnceKey names the whole command: whatever else was in it would be done only once, too.
		if n > 0 && (size+s.size > flightBytes || s.once.Key != "" || d.outbox[0].once.Key != "") {
			break
		}
		s.flight = f
		n, f.tasks, size = n+1, f.tasks+len(s.tasks), size+s.size
	}
	if n == 0 {
		d.sending--
		return nil
	}
	f.subs, f.callers, f.size = append(f.subs, d.outbox[:n]...), n, size
	d.aloft += f.tasks
	// Or the array would hold on to payloads that were sent long ago.
	clear(d.outbox[:n])
	if d.outsize -= size; n == len(d.outbox) {
		d.outbox = d.outbox[:0]
	} else {
		d.outbox = d.outbox[n:]
	}
	return f
}

// flyAlone sends a flight without those of other queues, with one command for each of its pieces.
func (d *Queue) flyAlone(f *flight, pieces ...[]*submission) {
	a := d.engine.newAttempt(1)
	defer a.cancel(nil)
	if a.join(f) {
		for _, subs := range pieces {
			d.fly(a.ctx, subs)
		}
	}
}

// fly sends submissions as one command and tells each its part of the answer. A
// refusal is of the whole command, so halves of it may still be accepted.
func (d *Queue) fly(ctx context.Context, subs []*submission) {
	least, most := headrooms(subs)
	if err := d.settings(callctx.WithHeadroom(ctx, most)); err != nil {
		if ctx.Err() != nil { // the settings may have been made, the tasks were not sent
			err = d.engine.Ledger.Unserved(ctx)
		}
		deliver(subs, &reply{err: err}, 0)
		return
	}
	now := time.Now()
	all := command.Submit{Queue: d.Name, Tasks: appendTasks(nil, subs, now)}
	r := d.engine.submit(callctx.WithIssueTime(callctx.WithHeadroom(ctx, least), now), subs[0].once, &all)
	if r.err == nil && len(subs) > 1 {
		if code := r.results[0].Code; mayConcernOneCaller(code) || code == command.WindowFull && least < most {
			d.fly(ctx, subs[:len(subs)/2])
			d.fly(ctx, subs[len(subs)/2:])
			return
		}
	}
	deliver(subs, r, 0)
}

// appendTasks appends the tasks of submissions with their delays and deadlines counted from now.
func appendTasks(all []command.TaskSpec, subs []*submission, now time.Time) []command.TaskSpec {
	all = slices.Grow(all, countTasks(subs))
	for _, s := range subs {
		waited := uint64(now.Sub(s.made))
		for i := range s.tasks {
			all = append(all, s.tasks[i])
			all[len(all)-1].Elapse(waited)
		}
	}
	return all
}

// submitRefused is refused for a submit, which may name a predecessor or a group.
func submitRefused(res command.Result) error {
	switch res.Code {
	case command.NotFound:
		return fmt.Errorf("predecessor or group %s: %w", taskid.Durable(command.TaskID(res.N)), queuetype.ErrNotFound)
	case command.Conflict:
		if len(res.Body) > 0 { // the member would wait for its own group
			return fmt.Errorf("%w: %s", consensus.ErrInvalid, display.Text(string(res.Body)))
		}
		return fmt.Errorf("add to %s: %w", taskid.Durable(command.TaskID(res.N)), queuetype.ErrGroupEnded)
	default:
		return refused(res)
	}
}

func submitted(res command.Result, want int) (a command.SubmitAnswer, err error) {
	if atMaxReady(res) && uint64(want) > res.N {
		return a, check.AboveMaxReady(want, int(res.N))
	}
	if err := submitRefused(res); err != nil {
		return a, err
	}
	if err := command.Decode(res.Body, &a); err != nil {
		return a, err
	}
	// Told apart by count, because positions are all that connects a task with its id.
	if len(a.IDs) != want {
		return a, fmt.Errorf("%d ids for %d tasks: another version runs there", len(a.IDs), want)
	}
	return a, nil
}

// settle takes the submission's part of an answer.
func (s *submission) settle(a command.SubmitAnswer, first int) {
	s.ids, s.err = make([]queuetype.TaskID, len(s.tasks)), nil
	for i := range s.ids {
		s.ids[i] = taskid.Durable(a.IDs[first+i])
	}
	for _, place := range a.Duplicates {
		// Places count over the whole command; a duplicate of another caller is none of ours.
		if int(place) >= first && int(place) < first+len(s.tasks) {
			s.err = queuetype.ErrDuplicate
		}
	}
}

// retry waits for the outcome, and asks for it if it is unknown.
func (s *submission) retry(ctx context.Context) ([]queuetype.TaskID, error) {
	select {
	case <-s.done:
	case <-ctx.Done():
		return nil, s.unknown(context.Cause(ctx))
	}
	if !errors.Is(s.err, consensus.ErrUnknown) {
		return s.ids, s.err
	}
	results, err := s.place.reply.retry(ctx)
	if u, ok := errors.AsType[*consensus.UnknownError](err); ok {
		return nil, s.unknown(u.Unwrap())
	}
	if err != nil {
		return nil, err
	}
	answer, err := submitted(results[s.place.part], s.place.total)
	if err != nil {
		return nil, err
	}
	again := &submission{tasks: s.tasks}
	again.settle(answer, s.place.first)
	return again.ids, again.err
}

// outcome is what the call returns, whose ctx ended with cause if that is not nil.
func (s *submission) outcome(cause error) ([]queuetype.TaskID, error) {
	u, open := errors.AsType[*consensus.UnknownError](s.err)
	switch {
	case !open:
		return s.ids, s.err
	case cause == nil || errors.Is(s.err, consensus.ErrOutcomeLost):
		cause = u.Unwrap()
	}
	return nil, s.unknown(cause)
}

// unknown is the error of a submission that may have been made. Its command may be
// shared with others, so it asks in its own way.
func (s *submission) unknown(cause error) error {
	return consensus.NewUnknownError(cause, func(ctx context.Context) (any, error) {
		ids, err := s.retry(ctx)
		return ids, err
	})
}
