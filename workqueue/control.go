package workqueue

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/wire"
)

// What follows is for whoever looks after a queue: it changes or shows the whole queue, from
// any node. Only the ledger can do that, so the queue must be durable.

// Pause gives no task of the queue to any node until Resume, also over restarts. What nodes have
// already goes on, started or not: when [Stats].Running is 0 nothing runs any more. Tasks can be
// submitted. A volatile queue is an [*InvalidError], as with all calls for durable queues.
//
// On a name that is no queue yet, Pause logs a warning and creates none; the pause applies once the
// queue is used.
func (q *Queue[T]) Pause(ctx context.Context) error { return q.pause(ctx, "pause", true) }

// Resume lets the tasks of a paused queue start again.
func (q *Queue[T]) Resume(ctx context.Context) error { return q.pause(ctx, "resume", false) }

func (q *Queue[T]) pause(ctx context.Context, what string, paused bool) error {
	d, err := q.durable(what)
	if err != nil {
		return err
	}
	if err := d.pause(ctx, what, paused); err != nil {
		return q.failed(what, err)
	}
	return nil
}

// durable returns the queue if it is one in the ledger.
func (q *Queue[T]) durable(what string) (*durable, error) {
	d, ok := q.executor.keeper.(*durable)
	if !ok {
		return nil, q.failed(what, invalid(what, ledgerOnly))
	}
	return d, nil
}

// Filter names tasks: those that are all of what it says.
//
// States also accepts, in any case, the other names that [Stats] uses: "succeeded" is done or
// discarded, "failed" is dead or cancelled, and "retry" is those scheduled tasks that wait for another
// attempt. List reports such a task as "retry" only if States names that.
type Filter struct {
	States   []string      // ready, scheduled, waiting, running, done, dead, discarded, cancelled; default every one for List, dead for Redrive and Purge
	OrderKey string        // default any
	Older    time.Duration // submitted so long ago at least, by the leader's clock
	IDs      []TaskID      // at most 10 000; default any. For Redrive and Purge, an empty slice that is not nil names no task
	Limit    int           // the first so many of them; default all
}

// allStates are the states that a task can be in.
var allStates = []string{"ready", "scheduled", stateRetry, "waiting", "running", "done", "dead", "discarded", "cancelled"}

const maxFilterIDs = 10_000

// ledgerFilter returns the filter as the ledger has it.
func ledgerFilter(f *Filter, states ...string) (m machine.TaskFilter, err error) {
	var ok bool
	if len(f.States) > 0 {
		states = f.States
	}
	if m.States, ok = machine.TaskStates(states...); !ok {
		return m, invalid("Filter.States", "are %.32q, not some of %q", states[:min(len(states), 16)], slices.Concat(allStates, []string{"succeeded", "failed"}))
	}
	if f.Older < 0 || f.Limit < 0 {
		return m, invalid("Filter", "has a negative Older or Limit")
	}
	if len(f.IDs) > maxFilterIDs {
		return m, invalid("Filter.IDs", "has %d tasks, at most %d are allowed", len(f.IDs), maxFilterIDs)
	}
	if f.OrderKey != "" {
		if err := checkText("Filter.OrderKey", f.OrderKey); err != nil {
			return m, err
		}
	}
	m.OrderKey, m.Older = f.OrderKey, uint64(f.Older)
	for _, id := range f.IDs {
		n, ok := parseDurableID(id)
		if !ok {
			return m, invalid("Filter.IDs", noTask, string(id))
		}
		m.IDs = append(m.IDs, n)
	}
	slices.Sort(m.IDs)
	return m, nil
}

// TaskInfo is a task as it stands.
type TaskInfo struct {
	ID        TaskID
	Queue     string
	State     string // as Filter.States has it
	Attempts  int    // attempts started
	Lost      int    // those of them that ended with their worker
	Node      string // that runs it, or ran it last
	Err       string // of the last attempt that failed
	Priority  int
	OrderKey  string
	Unique    string // the key, while it is taken
	FairKey   string
	Submitted time.Time

	// These are not set for a Middleware. Times are by the leader's clock, and zero if there is none.
	// Started, Finished, Failures and Progress are recorded from cluster version 2 on.
	Started     time.Time // when its last attempt was given to a node
	Finished    time.Time
	NextAttempt time.Time    // when its delay or backoff ends
	Failures    []Failure    // the last five, the oldest first
	Progress    TaskProgress // see Task.SetProgress
	Waiting     Waiting      // why it is not running

	// What the task has of its own; 0: the Config of the node that runs it decides.
	MaxAttempts int
	Timeout     time.Duration

	payload []byte
	task    any // in a Middleware: the *Task[T] of its handler
}

// Payload decodes the payload into v, a pointer to what the queue carries. It is kept while
// the task is unfinished or dead.
func (t *TaskInfo) Payload(into any) error {
	if len(t.payload) == 0 {
		return fmt.Errorf("payload of %s: %w: a task that is %s has none any more", t.ID, ErrNotFound, t.State)
	}
	return wire.Unmarshal(t.payload, into)
}

// List yields the tasks that f names, the oldest first. It asks for them page by page, and
// each page is how things are then. The last pair carries the error that ended it, if there
// was one.
func (q *Queue[T]) List(ctx context.Context, f Filter) iter.Seq2[TaskInfo, error] {
	return func(yield func(TaskInfo, error) bool) {
		d, err := q.durable("list")
		if err != nil {
			yield(TaskInfo{}, err)
			return
		}
		if err := d.list(ctx, f, func(t *machine.TaskInfo) bool { return yield(q.info(t, &f), nil) }); err != nil {
			yield(TaskInfo{}, q.failed("list", err))
		}
	}
}

func (q *Queue[T]) info(t *machine.TaskInfo, f *Filter) TaskInfo {
	info := TaskInfo{
		ID: durableID(t.ID), Queue: q.name, State: stateOf(f, t), Attempts: int(t.Attempts), Lost: int(t.Lost), Node: t.Node, Err: t.Err,
		Priority: int(t.Priority), OrderKey: t.OrderKey, Unique: t.Unique, Submitted: time.Unix(0, t.Submitted), payload: t.Payload,
		MaxAttempts: int(t.Own.Attempts), Timeout: time.Duration(t.Own.Timeout),
	}
	info.addDetails(t)
	return info
}

// list goes on for as long as the ledger names a next task. An empty page is not the end: the
// ledger looks at so many tasks at a time, whether they are what f names or not.
func (d *durable) list(ctx context.Context, f Filter, each func(*machine.TaskInfo) bool) error {
	filter, err := ledgerFilter(&f, allStates...)
	if err != nil {
		return err
	}
	left := f.Limit
	for from := machine.TaskID(0); ; {
		res, err := d.engine.ledger.Query(ctx, &machine.Query{Kind: machine.QueryTasks, Name: d.queue, Filter: filter, Seq: uint64(from), Limit: uint64(left)})
		if err == nil {
			err = refused(res)
		}
		var page machine.TaskList
		if err == nil {
			err = machine.Decode(res.Body, &page)
		}
		if err != nil {
			return err
		}
		for i := range page.Tasks {
			if !each(&page.Tasks[i]) {
				return nil
			}
		}
		// Without a Limit it falls below 0, which as a uint64 is no limit either.
		left -= len(page.Tasks)
		if from = page.Next; from == 0 || f.Limit > 0 && left <= 0 {
			return nil
		}
	}
}

// Redrive puts the dead tasks that f names back in line, with all their attempts before them,
// and returns how many. Those that waited for a task wait for it again if it is redriven, too.
// With [ErrFull] or when ctx ends some may have been: to call it again does the rest.
//
// A task takes its [Unique] key again, for the rest of its window or else until it ends. If another
// task holds the key, it stays dead, as do the tasks that wait for it; they are logged and not counted.
func (q *Queue[T]) Redrive(ctx context.Context, f Filter) (int, error) {
	return q.sweep(ctx, "redrive", f, false)
}

// Purge forgets the tasks that f names, and returns how many; those that are not finished are
// cancelled first. What a node has is left alone: see [Queue.Cancel].
func (q *Queue[T]) Purge(ctx context.Context, f Filter) (int, error) {
	return q.sweep(ctx, "purge", f, true)
}

func (q *Queue[T]) sweep(ctx context.Context, what string, f Filter, purge bool) (n int, err error) {
	d, err := q.durable(what)
	if err != nil {
		return 0, err
	}
	if n, err = d.sweep(ctx, what, f, purge); err != nil {
		err = q.failed(what, err)
	}
	return n, err
}

// sweep asks for one part after the other, because all replicas stand still while one is done. n
// counts what was done before an error, too.
func (d *durable) sweep(ctx context.Context, what string, f Filter, purge bool) (n int, err error) {
	filter, err := ledgerFilter(&f, "dead")
	if err != nil {
		return 0, err
	}
	if f.IDs != nil && len(f.IDs) == 0 { // an empty selection must not stand for every task
		return 0, nil
	}
	s := &sweeping{durable: d, next: machine.Sweep{Queue: d.queue, Purge: purge, Filter: filter}, limit: f.Limit}
	if n, err = s.run(ctx); err != nil {
		err = fmt.Errorf("after %d tasks: %w", n, err)
	}
	if s.noQueue {
		d.warnNoQueue(what)
	}
	if s.skipped > 0 {
		d.engine.log.Info("workqueue: Redrive left tasks dead because other tasks hold their unique keys", "queue", d.queue, "tasks", s.skipped)
	}
	return n, err
}

// sweeping is how far a Redrive or a Purge has come, so that each Retry goes on from there.
type sweeping struct {
	durable     *durable
	next        machine.Sweep
	unknown     error // of next, if that was sent and not answered
	refusal     error // of next: it is the answer to every Retry
	done, limit int
	skipped     uint64
	noQueue     bool
	over        bool
}

// run does the parts that are left. The outcome of one of them is not that of the call.
func (s *sweeping) run(ctx context.Context) (n int, err error) {
	for err = s.refusal; !s.over && err == nil; {
		err = s.part(ctx)
	}
	rest := func(ctx context.Context) (any, error) { return s.run(ctx) }
	if u, ok := errors.AsType[*consensus.UnknownError](err); ok {
		s.unknown, err = u, consensus.NewUnknownError(u.Unwrap(), rest)
	} else if s.done > 0 && errors.Is(err, consensus.ErrNoQuorum) {
		err = consensus.NewUnknownError(context.Cause(ctx), rest)
	}
	return s.done, err
}

// part sends the next command, or asks what has become of it.
func (s *sweeping) part(ctx context.Context) (err error) {
	var res machine.Result
	if s.unknown != nil {
		res, err = consensus.Retry[machine.Result](ctx, s.unknown)
		s.unknown = nil
	} else {
		// Without a Limit it stays 0, which is all. With one it is over before it gets there.
		s.next.Limit = uint64(max(s.limit-s.done, 0))
		res, err = s.durable.engine.ledger.Do(ctx, machine.OpSweep, &s.next)
	}
	if err == nil {
		s.refusal = refused(res)
		err = s.refusal
	}
	var a machine.SweepAnswer
	if err == nil {
		err = machine.Decode(res.Body, &a)
	}
	if err != nil {
		return err
	}
	s.done, s.next.From = s.done+int(a.Done), a.Next
	s.skipped, s.noQueue = s.skipped+a.Skipped, a.NoQueue
	s.over = a.Next == 0 || s.limit > 0 && s.done >= s.limit
	return nil
}

// Stats counts the tasks of a queue by state.
type Stats struct {
	Ready     int // may start
	Scheduled int // wait for their time
	Waiting   int // durable: wait for the end of others
	Running   int // claimed by a node, started or not
	Retry     int // wait for the next attempt
	Dead      int // failed for good, not yet forgotten
	Done      int // done or discarded, not yet forgotten

	Undecodable int // those of Ready that a worker could not decode, and that wait for another

	Succeeded int // tasks that were ever done or discarded
	Failed    int // tasks that were ever dead or cancelled
	Stolen    int // volatile: tasks that other nodes have ever taken

	// Nodes are those that work at a durable queue or are ready to; of a volatile one those
	// that took tasks from this node and that the cluster still knows: [Queue.Steals] has those
	// of all nodes. By name.
	Nodes []NodeLoad

	Settings Settings // in force: in the cluster for a durable queue, on this node for a volatile one

	Paused    bool          // durable
	Oldest    time.Duration // longest time that a task has been ready; delays and waits for other tasks do not count
	Schedules []CronInfo    // durable: see Cron
}

// NodeLoad is what a node has of a queue.
type NodeLoad struct {
	Node    string
	Running int // claimed, started or not
	Wants   int // durable: tasks that it would take now
	Taken   int // tasks that it has ever taken from this node; durable: in Steals only
}

// CronInfo is a schedule as it stands.
type CronInfo struct {
	Name     string
	Schedule string    // as its String method says, if it has one
	Last     time.Time // the last tick that became a task, or else when the schedule was registered or changed
}

// unfinished counts the tasks that are not finished.
func unfinished(s *Stats) int { return s.Ready + s.Scheduled + s.Waiting + s.Running + s.Retry }

func (d *durable) stats(ctx context.Context) (Stats, error) {
	return d.queryStats(ctx, &machine.Query{Kind: machine.QueryStats, Name: d.queue})
}

// counts is stats for callers that poll and have no use for the schedules, which may be thousands.
func (d *durable) counts(ctx context.Context) (Stats, error) {
	return d.queryStats(ctx, &machine.Query{Kind: machine.QueryStats, Name: d.queue, N: 1})
}

func (d *durable) queryStats(ctx context.Context, q *machine.Query) (Stats, error) {
	res, err := d.engine.ledger.Query(ctx, q)
	if err == nil {
		err = refused(res)
	}
	var m machine.QueueStats
	if err == nil {
		err = machine.Decode(res.Body, &m)
	}
	s := Stats{
		Ready: int(m.Ready), Scheduled: int(m.Scheduled), Waiting: int(m.Waiting), Running: int(m.Running),
		Retry: int(m.Retry), Dead: int(m.Dead), Done: int(m.Done),
		Paused: m.Paused, Oldest: time.Duration(m.Oldest), Succeeded: int(m.Succeeded), Failed: int(m.Failed),
		Undecodable: int(m.Undecodable),
	}
	if s.Settings = settingsOf(&m.Settings); m.Settings.Queue == "" { // nobody has used the queue
		s.Settings = d.cfg.settings
	}
	for _, w := range m.Workers {
		s.Nodes = append(s.Nodes, NodeLoad{Node: w.Node, Running: int(w.Running), Wants: int(w.Want)})
	}
	slices.SortFunc(s.Nodes, func(a, b NodeLoad) int { return strings.Compare(a.Node, b.Node) })
	for _, c := range m.Crons {
		s.Schedules = append(s.Schedules, CronInfo{Name: c.Name, Schedule: c.Schedule, Last: time.Unix(0, c.Last)})
	}
	return s, err
}

// pause pauses or resumes the queue. what names the call in the log.
func (d *durable) pause(ctx context.Context, what string, paused bool) error {
	res, err := d.engine.ledger.Do(ctx, machine.OpPause, &machine.Pause{Queue: d.queue, Paused: paused})
	session.OnRetry(err, func(res machine.Result) (any, error) { return nil, refused(res) })
	if err == nil {
		err = refused(res)
	}
	if err != nil {
		return err
	}
	if res.N == machine.NoSuchQueue {
		d.warnNoQueue(what)
	}
	return nil
}
