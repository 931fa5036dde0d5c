package modeltest

import (
	"fmt"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/workqueue"
)

// work is what the handlers do with one payload, and what they have done. A payload is an index of model.works.
type work struct {
	task     *task // nil unless a queue has accepted the payload
	behavior behavior
	takes    time.Duration

	runs, successes int
	failures        int  // attempts that certainly count
	doubts          int  // attempts that may count, because their context had ended
	killed          bool // a handler has returned Dead
	confirmed       bool // an Ack has returned nil
}

// request is the part of a submit that a later debounced submit replaces.
type request struct {
	payload               int
	notBefore, deadline   time.Time
	askedFor              time.Time // the end of a delay that its handler has yet to report
	maxAttempts, priority int
	timeout               time.Duration
	text                  string
}

// task is what the caller and the handlers know of one task.
type task struct {
	request
	id        workqueue.TaskID
	number    int // in the order of the submits
	queue     *queue
	home      int // the node that submitted it
	submitted time.Time
	due       time.Time // the start time of its submit

	opts                             []workqueue.TaskOption
	order, fair, unique, debounce    string
	window, maxDelay                 time.Duration
	untilStarted, inTx, once, affine bool
	node                             string // that a hard Affinity demands
	after, members                   []*task
	group                            *task
	final, closed                    bool // it is the final task of a group
	tick                             bool // a schedule submitted it

	started, succeeded, interrupted bool
	revised, redriven, purged       bool
	delivered                       bool // to a handler of batches
	lost                            bool // it is volatile, and its node has stopped
	cancelled                       time.Time
	claim                           uint64 // of the last attempt
}

func (x *task) add(o workqueue.TaskOption, format string, args ...any) {
	x.opts, x.text = append(x.opts, o), x.text+" "+fmt.Sprintf(format, args...)
}

// options returns the options of the task. With a transaction, its commit sets id.
func (x *task) options(tx *kv.Tx, id *workqueue.TaskID) []workqueue.TaskOption {
	if tx == nil {
		return x.opts
	}
	return append(slices.Clip(x.opts), workqueue.InTx(tx, id))
}

// taskOption adds an option to one task in so many, unless the manual forbids the combination.
type taskOption struct {
	oneIn    int
	volatile bool // volatile queues accept it
	add      func(m *model, x *task)
}

// An option sees those above it.
var taskOptions = []taskOption{
	{3, false, addDebounce},
	{3, false, addOrderKey},
	{6, true, func(m *model, x *task) {
		if d := m.upTo(3 * time.Second); x.debounce == "" {
			x.notBefore = time.Now().Add(d)
			x.add(pick(m.dice, workqueue.Delay(d), workqueue.At(x.notBefore)), "delay=%v", d)
		}
	}},
	{4, false, addUnique},
	{2, false, func(m *model, x *task) {
		x.fair = m.key("f")
		x.add(workqueue.FairKey(x.fair), "fair=%s", x.fair)
	}},
	{3, false, addAfter},
	{2, false, addGroup},
	{5, true, func(m *model, x *task) {
		d := m.upTo(5*time.Second) - 500*time.Millisecond
		x.deadline = time.Now().Add(d)
		x.add(workqueue.Deadline(x.deadline), "deadline=%v", d)
	}},
	{6, true, addExpiry},
	{3, false, func(m *model, x *task) {
		x.priority = m.IntN(10)
		x.add(workqueue.Priority(x.priority), "priority=%d", x.priority)
	}},
	{4, true, func(m *model, x *task) {
		if !x.queue.config.AtMostOnce {
			x.maxAttempts = 1 + m.IntN(2)
			x.add(workqueue.MaxAttempts(x.maxAttempts), "attempts=%d", x.maxAttempts)
		}
	}},
	{4, true, func(m *model, x *task) {
		x.timeout = 100*time.Millisecond + m.upTo(2*time.Second)
		x.add(workqueue.Timeout(x.timeout), "timeout=%v", x.timeout)
	}},
	{4, false, func(m *model, x *task) {
		node, hard := fmt.Sprint("n", m.IntN(m.plan.nodes)), m.oneIn(2)
		if hard && x.debounce == "" { // a debounced submit does not replace the affinity
			x.node = node
		}
		x.affine = true
		x.add(workqueue.Affinity(map[string]string{"node": node}, x.node != ""), "affinity=%s/%v", node, x.node != "")
	}},
	{5, false, func(_ *model, x *task) { x.inTx = !x.final }},
	{5, false, func(_ *model, x *task) { x.once = !x.inTx }},
}

func (m *model) key(prefix string) string { return fmt.Sprint(prefix, m.IntN(2)) }

func addDebounce(m *model, x *task) {
	if x.final {
		return
	}
	quiet := m.upTo(1500 * time.Millisecond)
	x.debounce, x.notBefore = m.key("d"), time.Now().Add(quiet)
	x.order = x.debounce
	x.add(workqueue.Debounce(x.debounce, quiet), "debounce=%s/%v", x.debounce, quiet)
	if m.oneIn(2) {
		x.maxDelay = m.upTo(2 * time.Second)
		x.add(workqueue.MaxDelay(x.maxDelay), "maxdelay=%v", x.maxDelay)
	}
	if x.debounce == "d1" { // all tasks of one debounce key need the same order key
		x.order = "o1"
		x.add(workqueue.OrderKey(x.order), "order=%s", x.order)
	}
}

func addOrderKey(m *model, x *task) {
	if !x.final && x.debounce == "" {
		x.order = m.key("o")
		x.add(workqueue.OrderKey(x.order), "order=%s", x.order)
	}
}

func addUnique(m *model, x *task) {
	if x.debounce != "" {
		return
	}
	switch m.IntN(3) {
	case 0:
		x.unique = m.key("u")
		x.add(workqueue.Unique(x.unique, 0), "unique=%s", x.unique)
	case 1:
		x.unique, x.window = m.key("w"), time.Second+m.upTo(2*time.Second)
		x.add(workqueue.Unique(x.unique, x.window), "unique=%s/%v", x.unique, x.window)
	default:
		x.unique, x.untilStarted = m.key("s"), true
		x.add(workqueue.UniqueUntilStarted(x.unique), "untilstarted=%s", x.unique)
	}
}

func addAfter(m *model, x *task) {
	for range 1 + m.IntN(2) {
		group := m.oneIn(3)
		if y := m.recent(func(y *task) bool { return !y.queue.volatile() && (!group || y.final && !y.started) }); y != nil && x.debounce == "" {
			x.after = append(x.after, y)
			x.add(workqueue.After(y.id), "after=%s", y.id)
		}
	}
}

func addGroup(m *model, x *task) {
	g := m.recent(func(y *task) bool { return y.final && !y.started })
	if g != nil && x.debounce == "" {
		x.group, g.members = g, append(g.members, x)
		x.add(workqueue.InGroup(workqueue.Group{Queue: g.queue.name, ID: g.id}), "group=%s", g.id)
	}
}

func addExpiry(m *model, x *task) {
	d, due := 100*time.Millisecond+m.upTo(3*time.Second), time.Now()
	if x.notBefore.After(due) {
		due = x.notBefore
	}
	if end := due.Add(d); x.deadline.IsZero() || end.Before(x.deadline) {
		x.deadline = end
	}
	x.add(workqueue.ExpireAfter(d), "expire=%v", d)
}

func (m *model) drawWork() int {
	w := &work{behavior: succeeds, takes: m.upTo(500 * time.Millisecond)}
	// Hung handlers are rarer, because each one takes several seconds.
	if b := pick(m.dice, m.plan.behaviors...); m.oneIn(2) && (b != hangs || m.oneIn(len(behaviors)/len(m.plan.behaviors)+1)) {
		w.behavior = b
	}
	m.works = append(m.works, w)
	return len(m.works) - 1
}

func (m *model) drawTask(q *queue, final bool) *task {
	x := &task{queue: q, final: final, submitted: time.Now()}
	x.payload, x.maxAttempts, x.timeout = m.drawWork(), q.config.MaxAttempts, timeout
	x.text = fmt.Sprintf("%s %s", q.name, m.works[x.payload].behavior)
	if final {
		x.text += " final"
	}
	if q.has(viaAPI) { // whose own limit is 25
		x.opts = append(x.opts, workqueue.MaxAttempts(x.maxAttempts))
	}
	for _, o := range m.plan.options {
		if m.oneIn(o.oneIn) && (o.volatile || !q.volatile()) {
			o.add(m, x)
		}
	}
	return x
}

// onceKey returns the option that names the call in which x is the first task, if it is to have a name.
func (x *task) onceKey() []workqueue.TaskOption {
	if !x.once {
		return nil
	}
	return []workqueue.TaskOption{workqueue.OnceKey(fmt.Sprint("call", x.payload))}
}

// recent returns one of the last submitted tasks that are as wanted, or nil.
func (m *model) recent(want func(*task) bool) *task {
	all := slices.DeleteFunc(slices.Clone(m.tasks), func(x *task) bool { return x.tick || x.lost || !want(x) })
	if len(all) == 0 {
		return nil
	}
	return pick(m.dice, all[max(len(all)-8, 0):]...)
}
