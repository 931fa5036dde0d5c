package modeltest

import (
	"errors"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/workqueue"
)

func submitOne(c *call) error { return c.submit(c.drawTask(c.queue, false)) }
func openGroup(c *call) error { return c.submit(c.drawTask(c.queue, true)) }

// submitSeveral submits members of different groups singly if they could wait for each other's group, because
// the check for cycles misses those of one call; see workqueue.InGroup.
func submitSeveral(c *call) error {
	tasks := []*task{c.drawTask(c.queue, false), c.drawTask(c.queue, false), c.drawTask(c.queue, false)}
	groups := map[*task]bool{}
	for _, x := range tasks {
		if x.tied() {
			groups[x.group] = true
		}
	}
	if len(groups) > 1 {
		return errors.Join(c.submit(tasks[0]), c.submit(tasks[1]), c.submit(tasks[2]))
	}
	return c.submit(tasks...)
}

// tied reports whether x is a member of a group, and waits for other tasks.
func (x *task) tied() bool { return x.group != nil && (x.order != "" || x.after != nil) }

// submit submits tasks in one call. The first task decides about InTx and OnceKey.
func (c *call) submit(tasks ...*task) error {
	ids, err := c.submitter().send(tasks)
	if tasks[0].once && err == nil {
		again, err := c.send(tasks)
		c.check(err == nil && slices.Equal(ids, again), "a repeat with a OnceKey returns the same IDs", tasks[0], ids, again, err)
	}
	if err != nil && !errors.Is(err, workqueue.ErrDuplicate) {
		c.logf("refused: %s", tasks[0].text)
		mayBeFull := c.queue.config.MaxReady > 0 || slices.ContainsFunc(tasks, (*task).capped)
		c.check(!errors.Is(err, workqueue.ErrFull) || mayBeFull, "only a full queue or key refuses tasks", tasks[0])
		// A member that would wait for its own group is invalid.
		tied := slices.ContainsFunc(tasks, (*task).tied)
		return tolerate(err, !errors.Is(err, consensus.ErrInvalid) || tied,
			workqueue.ErrFull, workqueue.ErrNotFound, workqueue.ErrGroupEnded, consensus.ErrInvalid)
	}
	for i, id := range ids {
		c.accept(tasks[i], id)
	}
	if slices.ContainsFunc(tasks, func(x *task) bool { return x.id != "" }) {
		c.checkMaxReady()
	}
	for _, x := range tasks {
		c.checkMaxReadyPerKey(x)
	}
	return nil
}

func (c *call) send(tasks []*task) ([]workqueue.TaskID, error) {
	ids, first := make([]workqueue.TaskID, len(tasks)), tasks[0]
	var err error
	switch {
	case first.inTx:
		_, err = c.cluster.Node(c.node).KV("").Txn(c.ctx, func(tx *kv.Tx) error {
			for i, x := range tasks {
				if _, err := c.handle.Submit(c.ctx, x.payload, x.options(tx, &ids[i])...); err != nil {
					return err
				}
			}
			return nil
		})
	case len(tasks) > 1 && !slices.ContainsFunc(tasks, func(x *task) bool { return len(x.opts) > 0 }):
		var payloads []int
		for _, x := range tasks {
			payloads = append(payloads, x.payload)
		}
		ids, err = c.handle.SubmitSlice(c.ctx, payloads, first.onceKey()...)
	case len(tasks) > 1:
		ids, err = c.handle.SubmitAll(c.ctx, func(yield func(int, []workqueue.TaskOption) bool) {
			for i := 0; i < len(tasks) && yield(tasks[i].payload, tasks[i].opts); i++ {
			}
		}, first.onceKey()...)
	case first.final:
		var g workqueue.Group
		g, err = c.handle.OpenGroup(c.ctx, first.payload, slices.Concat(first.opts, first.onceKey())...)
		ids[0] = g.ID
	default:
		ids[0], err = c.handle.Submit(c.ctx, first.payload, slices.Concat(first.opts, first.onceKey())...)
	}
	return ids, err
}

// accept records the ID that a submit has returned: that of a new task, a duplicate or a debounced one.
func (c *call) accept(x *task, id workqueue.TaskID) {
	c.logf("submit %s payload %d: %s", id, x.payload, x.text)
	holder := x
	if i := slices.IndexFunc(c.tasks, func(y *task) bool { return y.id == id }); i >= 0 {
		holder = c.tasks[i]
		c.check(x.unique+x.debounce != "" && holder.unique == x.unique && holder.debounce == x.debounce, "only tasks of one key share an ID", x, id)
		if x.debounce == "" {
			return
		}
		holder.request, holder.revised = x.request, true
	} else {
		x.id, x.home, x.due = id, c.node, x.notBefore
		c.checkKeyWasFree(x)
		c.record(x)
	}
	c.works[x.payload].task = holder
	if latest := holder.submitted.Add(x.maxDelay); x.maxDelay != 0 && latest.Before(x.notBefore) {
		holder.notBefore = latest
	}
}

func (m *model) record(x *task) {
	x.number, m.tasks = len(m.tasks), append(m.tasks, x)
}

func (c *call) checkKeyWasFree(x *task) {
	if x.unique == "" {
		return
	}
	all := c.list(c.handle, workqueue.Filter{})
	for _, y := range c.tasks {
		if y.queue != x.queue || y.unique != x.unique {
			continue
		}
		info := all[y.id]
		held := unfinished(info.State)
		switch {
		case y.untilStarted:
			// A ready task may have been given to a node and handed back.
			held = held && info.State != "ready" && info.State != "running" && !y.started && !y.revised && !y.redriven
		case y.window != 0:
			held = (held || info.State == "done") && time.Since(y.submitted) < y.window-clockError
		}
		c.check(!held, "a unique key refuses a second task", x, y.id, info.State)
	}
}

// checkMaxReady follows the submit of a new task. It omits tasks that have run, because those return to a full queue too.
func (c *call) checkMaxReady() {
	q := c.queue
	if q.config.MaxReady == 0 {
		return
	}
	if q.volatile() {
		s := c.stats(c.handle)
		c.check(s.Ready+s.Scheduled+s.Running+s.Retry <= q.config.MaxReady, "MaxReady", nil, s)
		return
	}
	all, fresh := c.list(c.handle, workqueue.Filter{}), 0
	for _, x := range c.tasks {
		if info := all[x.id]; unfinished(info.State) && info.State != "running" && !x.started {
			fresh++
		}
	}
	c.check(fresh <= q.config.MaxReady, "MaxReady", nil, fresh)
}
