package fairkeys

import (
	"cmp"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// Moment is the time of a query.
type Moment struct {
	Wall int64  // Unix ns
	Real uint64 // see table.RealClock
}

// wallAt converts a real time, or returns the present if that has passed. It saturates.
func (now Moment) wallAt(at uint64) int64 { return table.AddWall(now.Wall, at-min(at, now.Real)) }

// Stats describes a key. full reports whether its submits are refused. all may be nil.
func (all *Keys) Stats(key string, full func(*Account) bool, now Moment) command.FairKeyStats {
	c := all.Find(key)
	if c == nil {
		return command.FairKeyStats{Key: key}
	}

	stats := command.FairKeyStats{
		Key: key, Unstarted: uint64(c.unstarted), Running: uint64(c.running), Dead: uint64(c.dead), Full: full(c),
	}
	if own := c.overrides(command.KeyOverridable); own != nil {
		stats.Override = *own
	}
	if c.Paused(now.Real) {
		stats.PausedUntil = now.wallAt(c.throttle.paused)
	}
	return stats
}

func (c *Account) tasks() uint64 { return uint64(c.unstarted) + uint64(c.running) + uint64(c.dead) }

func largestFirst(a, b *Account) int {
	if a.tasks() != b.tasks() {
		return cmp.Compare(b.tasks(), a.tasks())
	}
	return cmp.Compare(a.Key, b.Key)
}

// List returns the largest keys. It visits every key, and no task. all may be nil.
func (all *Keys) List(full func(*Account) bool, now Moment) (list command.FairKeyList) {
	if all == nil {
		return list
	}

	largest := make([]*Account, 0, command.MaxListedKeys+1)
	for _, c := range all.byKey {
		if c.tasks() == 0 && !c.Paused(now.Real) && c.overrides(command.KeyOverridable) == nil {
			continue
		}

		list.Total++
		if len(largest) < command.MaxListedKeys || largestFirst(c, largest[len(largest)-1]) < 0 {
			i, _ := slices.BinarySearchFunc(largest, c, largestFirst)
			largest = slices.Insert(largest, i, c)
			largest = largest[:min(len(largest), command.MaxListedKeys)]
		}
	}

	for _, c := range largest {
		list.Keys = append(list.Keys, all.Stats(c.Key, full, now))
	}
	return list
}

// Wait returns why the ready tasks of a key that is asleep wait, and otherwise the zero value. c may be nil.
func (c *Account) Wait(now Moment) command.TaskWait {
	if c == nil || !c.Asleep() {
		return command.TaskWait{}
	}

	switch until := max(c.throttle.paused, c.throttle.erasing); {
	case until == Never:
		return command.TaskWait{Reason: command.WaitPaused, OfKey: true}
	case until > now.Real:
		return command.TaskWait{Reason: command.WaitPaused, OfKey: true, Until: now.wallAt(until)}
	}
	return command.TaskWait{Reason: command.WaitRate, OfKey: true, Until: now.wallAt(c.throttle.opens())}
}

// OpenFor returns for how many ns at most the key has been open at a real time.
func (c *Account) OpenFor(now uint64) uint64 {
	switch {
	case c.Asleep():
		return 0
	case c.throttle == nil || c.throttle.opens() == 0:
		return Never
	}
	return now - min(now, c.throttle.opens())
}
