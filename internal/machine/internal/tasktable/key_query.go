package tasktable

import (
	"cmp"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// queryKey answers QueryFairKey.
func (t *Table) queryKey(m *command.Query, now moment) command.Result {
	q := t.queues[m.Name]
	stats := command.FairKeyStats{Key: m.After}
	if c := q.findAccount(m.After); c != nil {
		stats = t.keyStats(q, c, now)
	}
	return command.Result{Body: command.Encode(&stats)}
}

func (t *Table) keyStats(q *queue, c *account, now moment) command.FairKeyStats {
	unstarted, dead := t.againstCap(c)
	most := q.keyCap(c)
	stats := command.FairKeyStats{
		Key: c.key, Unstarted: unstarted, Running: uint64(c.running), Dead: uint64(c.dead),
		Full: most != 0 && unstarted+dead >= most,
	}

	if own := c.overrides(command.KeyOverridable); own != nil {
		stats.Override = *own
	}
	if c.paused(now) {
		stats.PausedUntil = now.wallAt(c.throttle.paused)
	}
	return stats
}

func (c *account) paused(now moment) bool { return c.throttle != nil && c.throttle.paused > now.real }

// wallAt converts a real time that has not passed. It saturates.
func (now moment) wallAt(at uint64) int64 { return table.AddWall(now.wall, at-now.real) }

// listKeys answers QueryFairKeys. It visits every key of the queue, and no task.
func (t *Table) listKeys(m *command.Query, now moment) command.Result {
	var list command.FairKeyList
	q := t.queues[m.Name]
	if q == nil || q.accounts == nil {
		return command.Result{Body: command.Encode(&list)}
	}

	tasks := func(c *account) uint64 { return uint64(c.unstarted) + uint64(c.running) + uint64(c.dead) }
	order := func(a, b *account) int {
		if tasks(a) != tasks(b) {
			return cmp.Compare(tasks(b), tasks(a))
		}
		return cmp.Compare(a.key, b.key)
	}

	largest := make([]*account, 0, command.MaxListedKeys+1)
	for _, c := range q.accounts.byKey {
		if tasks(c) == 0 && !c.paused(now) && c.overrides(command.KeyOverridable) == nil {
			continue
		}

		list.Total++
		if len(largest) < command.MaxListedKeys || order(c, largest[len(largest)-1]) < 0 {
			i, _ := slices.BinarySearchFunc(largest, c, order)
			largest = slices.Insert(largest, i, c)
			largest = largest[:min(len(largest), command.MaxListedKeys)]
		}
	}

	for _, c := range largest {
		list.Keys = append(list.Keys, t.keyStats(q, c, now))
	}
	return command.Result{Body: command.Encode(&list)}
}

// keyPause returns the wait of a ready task whose key is paused or being deleted, or the zero value.
func (x *task) keyPause(now moment) command.TaskWait {
	c := x.account()
	if c == nil || c.throttle == nil {
		return command.TaskWait{}
	}

	switch until := max(c.throttle.paused, c.throttle.erasing); {
	case until == never:
		return command.TaskWait{Reason: command.WaitPaused, OfKey: true}
	case until > now.real:
		return command.TaskWait{Reason: command.WaitPaused, OfKey: true, Until: now.wallAt(until)}
	}
	return command.TaskWait{}
}

// openFor returns for how many ns at most the key has been open.
func (c *account) openFor(now moment) uint64 {
	switch {
	case c.throttle == nil:
		return never
	case c.throttle.asleep:
		return 0
	case c.throttle.opens() == 0:
		return never
	}
	return now.real - min(now.real, c.throttle.opens())
}
