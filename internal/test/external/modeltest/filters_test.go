package modeltest

import (
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clatter-go/clatter/workqueue"
)

// drawFilter returns a filter that is likely to select x.
func drawFilter(d dice, x *task) (f workqueue.Filter) {
	for range 1 + d.IntN(2) {
		switch d.IntN(11) {
		case 0, 1:
			f.IDs = []workqueue.TaskID{x.id}
		case 2:
			f.OrderKey = pick(d, "o0", "o1", "d0")
		case 3:
			f.Key = pick(d, "o0", "f0", "d0", "d1", "u0")
		case 4:
			if f.Groups = x.group == nil; !f.Groups {
				f.Group = x.group.id
			}
		case 5:
			f.Older = time.Second + d.upTo(4*time.Second)
		case 6:
			f.Limit, f.Newest = 1+d.IntN(3), d.oneIn(2)
		case 7:
			f.States = []string{pick(d, "ready", "scheduled", "waiting", "running", "retry", "dead", "expired")}
		case 8:
			f.PayloadContains = strconv.Itoa(x.payload % 10)
		case 9:
			f.ErrContains = pick(d, "deadline", "e", cancelReason)
		case 10:
			f.Key, f.States, f.PastWindow = pick(d, "w0", "w1"), []string{"done"}, d.oneIn(2)
		}
	}
	return f
}

// maySelect reports whether x meets those conditions of a filter that do not depend on its state.
func maySelect(f workqueue.Filter, x *task) bool {
	return (f.IDs == nil || slices.Contains(f.IDs, x.id)) &&
		(f.OrderKey == "" || f.OrderKey == x.order) &&
		(f.Key == "" || slices.Contains([]string{x.order, x.fair, x.unique, x.debounce}, f.Key)) &&
		(f.Group == "" || x.group != nil && x.group.id == f.Group) && (!f.Groups || x.final) &&
		(x.tick || strings.Contains(strconv.Itoa(x.payload), f.PayloadContains)) &&
		(x.tick || time.Since(x.submitted) > f.Older-clockError)
}

func listSome(c *call) error {
	f := drawFilter(c.dice, c.task)
	listed := c.list(c.handle, f)
	c.check(f.Limit == 0 || len(listed) <= f.Limit, "Filter.Limit", nil, f)
	for _, x := range c.tasks {
		info, ok := listed[x.id]
		c.check(!ok || maySelect(f, x), "a filter selects only what it names", x, f)
		c.check(!ok || strings.Contains(info.Err, f.ErrContains), "Filter.ErrContains", x, f, info.Err)

		byWindowedKey := ok && info.State == "done" && x.window != 0 && f.Key == x.unique
		c.check(!byWindowedKey || f.PastWindow || info.Unique != "", "Filter.PastWindow", x, f)
	}
	return nil
}

// sweep makes a call with a filter, and shows each task of the queue to changed, as it was before and
// after. changed reports whether the call has changed it. sweep returns how many changes it has missed.
func (c *call) sweep(f workqueue.Filter, do func() (int, error), changed func(x *task, before, after workqueue.TaskInfo) bool) (int, error) {
	before := c.list(c.handle, workqueue.Filter{})
	n, err := do()
	after := c.list(c.handle, workqueue.Filter{})
	c.logf("%+v: %d, %v", f, n, err)
	c.check(f.Limit == 0 || n <= f.Limit, "Filter.Limit", nil, f, n)
	for _, x := range c.tasks {
		if _, known := before[x.id]; known && changed(x, before[x.id], after[x.id]) {
			c.logf("changed %s", x.id)
			c.check(maySelect(f, x), "a filter selects only what it names", x, f)
			errorIsFinal := before[x.id].State == "dead" && c.queue.config.Retention == 0
			c.check(!errorIsFinal || strings.Contains(before[x.id].Err, f.ErrContains), "Filter.ErrContains", x, f)
			n--
		}
	}
	return n, err
}

func (c *call) sweepFilter() workqueue.Filter {
	f := drawFilter(c.dice, c.task)
	f.Newest = false // it is for List only
	return f
}

func runAllNow(c *call) error {
	f := c.sweepFilter()
	_, err := c.handle.RunAllNow(c.ctx, f)
	for _, x := range c.tasks {
		if x.queue == c.queue && maySelect(f, x) {
			x.notBefore = time.Time{}
		}
	}
	return err
}

func cancelAll(c *call) error {
	f := c.sweepFilter()
	complete := f.Limit == 0 && f.States == nil && f.Older == 0 && f.Key == "" && f.ErrContains+f.PayloadContains == ""
	f = orAll(f, "ready", "scheduled", "retry", "waiting", "running")
	_, err := c.sweep(f, func() (int, error) { return c.handle.CancelAll(c.ctx, f, cancelReason) }, func(x *task, before, after workqueue.TaskInfo) bool {
		c.check(!complete || !maySelect(f, x) || !unfinished(after.State), "CancelAll cancels all that it selects", x, f)
		if after.State != "cancelled" || after.Err != cancelReason || !x.cancelled.IsZero() {
			return false
		}
		x.cancelled = time.Now()
		return before.State != "cancelled" // an earlier call has cancelled a tick that the model did not know yet
	})
	return err
}

// orAll names the states for a filter without any condition, which CancelAll and Purge refuse.
func orAll(f workqueue.Filter, states ...string) workqueue.Filter {
	if reflect.DeepEqual(f, workqueue.Filter{Limit: f.Limit}) {
		f.States = states
	}
	return f
}

func purge(c *call) error {
	f := orAll(c.sweepFilter(), "dead")
	_, err := c.sweep(f, func() (int, error) { return c.handle.Purge(c.ctx, f) }, func(x *task, before, after workqueue.TaskInfo) bool {
		expired := c.queue.config.Retention != 0 && !unfinished(before.State) && !maySelect(f, x)
		x.purged = after.State == "" && !expired
		return x.purged
	})
	return err
}

func redrive(c *call) error    { return c.redrive(c.sweepFilter()) }
func redriveAll(c *call) error { return c.redrive(workqueue.Filter{}) }

func (c *call) redrive(f workqueue.Filter) error {
	var alive []*task
	missed, err := c.sweep(f, func() (int, error) { return c.handle.Redrive(c.ctx, f) }, func(x *task, before, after workqueue.TaskInfo) bool {
		if unfinished(before.State) {
			alive = append(alive, x)
		}
		if before.State != "dead" || after.State == "" || after.State == "dead" && after.Finished.Equal(before.Finished) {
			return false
		}
		x.markRedriven()
		return true
	})
	if missed > 0 { // a task has died between the first list and the call
		for _, x := range alive {
			x.markRedriven()
		}
	}
	capsKeys := limited(c.queue.overrides.MaxReadyPerKey, c.queue.config.MaxReadyPerKey)
	return tolerate(err, c.queue.config.MaxReady > 0 || capsKeys, workqueue.ErrFull)
}

func (x *task) markRedriven() {
	if x.redriven = true; x.started {
		x.notBefore = time.Time{}
	}
}
