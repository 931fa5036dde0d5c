package modeltest

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/workqueue"
)

// call is the setting of one action: a queue, a node and one of the queue's recent tasks.
type call struct {
	*model
	ctx    context.Context
	queue  *queue
	node   int
	handle *workqueue.Queue[int]
	task   *task
}

// action makes one or two calls. It returns only errors that the documentation does not allow.
type action struct {
	name     string
	volatile bool // volatile queues allow it
	do       func(*call) error
}

var actions = []action{
	{"submit several", true, submitSeveral},
	{"open a group", false, openGroup},
	{"open or close a group", false, closeGroup},
	{"replace", false, replace},
	{"reschedule", false, reschedule},
	{"run now", true, runNow},
	{"cancel", true, cancel},
	{"inspect", true, inspect},
	{"pause or resume", false, pause},
	{"override", false, override},
	{"list", false, listSome},
	{"run all now", false, runAllNow},
	{"cancel all", false, cancelAll},
	{"redrive", false, redrive},
	{"redrive all", false, redriveAll},
	{"purge", false, purge},
	{"control the schedule", false, controlSchedule},
}

// call makes one random call. About half of them are plain submits.
func (m *model) call() {
	defer m.lock()()
	ctx, done := m.callContext()
	defer done()
	c := &call{model: m, ctx: ctx, queue: pick(m.dice, m.queues[:]...), node: m.IntN(m.plan.nodes)}
	if c.node == m.down {
		c.node = (c.node + 1) % m.plan.nodes
	}
	a := pick(m.dice, m.plan.actions...)
	c.task = m.recent(func(x *task) bool { return x.queue == c.queue })
	if running := m.recent(func(x *task) bool { return x.queue == c.queue && m.runs(x) }); running != nil && m.oneIn(3) {
		c.task = running
	}
	if c.task == nil || m.oneIn(2) || c.queue.volatile() && !a.volatile {
		a = action{name: "submit", do: submitOne}
	} else {
		m.logf("%s in %s, task %s", a.name, c.queue.name, c.task.id)
		if c.queue.volatile() {
			c.node = c.task.home
		}
	}
	c.handle = c.queue.handles[c.node]
	err := a.do(c)
	m.check(err == nil, "only documented errors", c.task, a.name, err)
}

// tolerate returns nil if err is one of the allowed errors and may occur now.
func tolerate(err error, mayOccur bool, allowed ...error) error {
	if mayOccur && slices.ContainsFunc(allowed, func(e error) bool { return errors.Is(err, e) }) {
		return nil
	}
	return err
}

func closeGroup(c *call) error {
	g := c.recent(func(x *task) bool { return x.final && !x.closed && x.queue == c.queue })
	if g == nil {
		return openGroup(c)
	}
	err := c.handle.CloseGroup(c.ctx, g.id)
	c.logf("close %s: %v", g.id, err)
	g.closed = err == nil
	return tolerate(err, true, workqueue.ErrNotFound, workqueue.ErrGroupEnded)
}

func replace(c *call) error {
	x, payload := c.task, c.drawWork()
	err := c.handle.Replace(c.ctx, x.id, payload)
	if err == nil {
		c.logf("payload %d %s", payload, c.works[payload].behavior)
		x.payload, x.revised, c.works[payload].task = payload, true, x
	}
	return tolerate(err, true, workqueue.ErrStarted, workqueue.ErrNotFound)
}

func reschedule(c *call) error {
	x, at := c.task, time.Now().Add(c.upTo(3*time.Second))
	err := c.handle.Reschedule(c.ctx, x.id, at)
	if err == nil {
		x.notBefore, x.revised = at, true
	}
	err = tolerate(err, !x.deadline.IsZero() && at.After(x.deadline.Add(-clockError)), consensus.ErrInvalid)
	return tolerate(err, true, workqueue.ErrStarted, workqueue.ErrNotFound)
}

func runNow(c *call) error {
	c.task.notBefore = time.Time{}
	return tolerate(c.handle.RunNow(c.ctx, c.task.id), true, workqueue.ErrNotFound)
}

const cancelReason = "the caller asked"

func cancel(c *call) error {
	err := c.handle.Cancel(c.ctx, c.task.id, cancelReason)
	if err == nil {
		c.task.cancelled = time.Now()
	}
	return tolerate(err, true, workqueue.ErrNotFound)
}

func inspect(c *call) error {
	x, config := c.task, c.queue.config
	info, err := c.handle.Info(c.ctx, x.id)
	if err != nil {
		forgettable := config.Retention != 0 && time.Since(x.submitted) > min(config.Retention, config.DeadRetention)-clockError
		return tolerate(err, x.purged || forgettable, workqueue.ErrNotFound)
	}
	c.check(!unfinished(info.State) || info.State == "running" || info.Waiting.Reason != "", "Info says why a task waits", x, info.State)
	if unfinished(info.State) {
		var payload int
		err := info.Payload(&payload)
		c.check(err == nil && payload == x.payload, "Info has the latest payload", x, payload, err)
	}
	if x.final {
		_, err = c.handle.GroupInfo(c.ctx, x.id)
	}
	return tolerate(err, config.Retention != 0, workqueue.ErrNotFound)
}

// noteClaims records which tasks nodes have, because a pause or a new limit does not apply to them.
func (c *call) noteClaims() {
	c.queue.claimed = map[workqueue.TaskID]bool{}
	for id := range c.list(c.handle, workqueue.Filter{States: []string{"running", "cancelled"}}) {
		c.queue.claimed[id] = true
	}
}

func pause(c *call) error {
	if c.queue.paused = !c.queue.paused; !c.queue.paused {
		c.queue.resumed = time.Now()
		return c.handle.Resume(c.ctx)
	}
	earlier := c.queue.claimed
	err := c.handle.Pause(c.ctx)
	c.noteClaims()
	for id := range earlier {
		c.queue.claimed[id] = true
	}
	return err
}

func override(c *call) (err error) {
	q := c.queue
	q.changed = time.Now()
	clear(q.starts)
	defer c.noteClaims()
	if c.oneIn(3) {
		q.overrides = workqueue.Overrides{}
		return c.handle.ResetOverrides(c.ctx)
	}
	o := drawOverrides(c.dice)
	c.logf("%+v", o)
	q.overrides = workqueue.Overrides{
		Concurrency:       cmp.Or(o.Concurrency, q.overrides.Concurrency),
		ConcurrencyPerKey: cmp.Or(o.ConcurrencyPerKey, q.overrides.ConcurrencyPerKey),
		Rate:              cmp.Or(o.Rate, q.overrides.Rate),
		RatePerKey:        cmp.Or(o.RatePerKey, q.overrides.RatePerKey),
		MaxReadyPerKey:    cmp.Or(o.MaxReadyPerKey, q.overrides.MaxReadyPerKey),
	}
	return c.handle.Override(c.ctx, o)
}
