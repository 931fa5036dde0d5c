package tasktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// keyCap returns the cap in force for a key; 0 is no limit. c may be nil.
func (q *queue) keyCap(c *account) uint64 {
	if own := c.overrides(command.SetMaxReadyPerKey); own != nil {
		return own.MaxReady
	}
	return q.settings.PerKey.MaxReady
}

// mayCapKeys reports whether any key of the queue can have a cap.
func (q *queue) mayCapKeys() bool {
	return q.settings.PerKey.MaxReady != 0 || (q.accounts != nil && len(q.accounts.throttles) > 0)
}

// againstCap returns the tasks of a key that count as they do against the queue's MaxReady. c may be nil.
func (t *Table) againstCap(c *account) (unstarted, dead uint64) {
	if c == nil {
		return 0, 0
	}
	if t.countsDead(t.limit.Dead) {
		dead = c.held[letterPool].size[byTasks]
	}
	return uint64(c.unstarted), dead
}

// keyDemand counts the new tasks of a submit by fair key, for the keys that have a cap.
type keyDemand struct {
	tasks map[string]uint64
	keys  []string // in the order of the submit
}

func (d *keyDemand) add(q *queue, key string) {
	if key == "" || !q.mayCapKeys() || q.keyCap(q.findAccount(key)) == 0 {
		return
	}

	if d.tasks == nil {
		d.tasks = map[string]uint64{}
	}
	if d.tasks[key] == 0 {
		d.keys = append(d.keys, key)
	}
	d.tasks[key]++
}

// lacksKeyRoom refuses a submit that would exceed the cap of a key. See checkSubmit for ticks.
func (t *Table) lacksKeyRoom(q *queue, d *keyDemand, ticks bool) command.Result {
	for _, key := range d.keys {
		c := q.findAccount(key)
		unstarted, dead := t.againstCap(c)
		if ticks {
			dead = 0
		}

		most := q.keyCap(c)
		if unstarted+dead+d.tasks[key] <= most {
			continue
		}

		what := command.KeyFullText + `"` + key + `" that are not started`
		switch {
		case d.tasks[key] > most:
			what += "; the call alone has more, so submit fewer at once"
		case dead > 0:
			what += "; its dead tasks count too, so redrive or purge them"
		}
		return table.Full(command.NoBound, what, most)
	}
	return command.Result{}
}

// keyFull reports whether the cap of its key keeps a dead task from being redriven. As for the queue, dead tasks
// do not count here, or a key that they have filled could not get out.
func (x *task) keyFull() bool {
	c := x.account()
	if c == nil {
		return false
	}

	most := x.queue.keyCap(c)
	return most != 0 && uint64(c.unstarted) >= most
}
