package fairkeys

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// capacity returns the cap in force for the key, given that of its queue; 0 is no limit. c may be nil.
func (c *Account) capacity(ofQueue uint64) uint64 {
	if own := c.overrides(command.SetMaxReadyPerKey); own != nil {
		return own.MaxReady
	}
	return ofQueue
}

// againstCap returns the tasks that count against the cap. c may be nil.
func (c *Account) againstCap(countsDead bool) (unstarted, dead uint64) {
	if c == nil {
		return 0, 0
	}
	if countsDead {
		dead = c.held[Letters].size[ByTasks]
	}
	return uint64(c.unstarted), dead
}

// Full reports whether the cap refuses one more task. c may be nil.
func (c *Account) Full(countsDead bool) bool {
	if c == nil {
		return false
	}

	most := c.capacity(c.keys.queue.Settings().PerKey.MaxReady)
	unstarted, dead := c.againstCap(countsDead)
	return most != 0 && unstarted+dead >= most
}

// Demand counts the new tasks of a submit, for the keys that have a cap.
type Demand struct {
	Keys *Keys  // of the queue; may be nil
	Cap  uint64 // of the queue, for each key

	tasks map[string]uint64
	order []string // of the keys in the submit
}

// Add counts a task. Its key may be empty.
func (d *Demand) Add(key string) {
	overrides := d.Keys != nil && len(d.Keys.throttles) > 0
	if key == "" || (d.Cap == 0 && !overrides) || d.Keys.Find(key).capacity(d.Cap) == 0 {
		return
	}

	if d.tasks == nil {
		d.tasks = map[string]uint64{}
	}
	if d.tasks[key] == 0 {
		d.order = append(d.order, key)
	}
	d.tasks[key]++
}

// Refusal names the first key whose cap the tasks would exceed, or is OK.
func (d *Demand) Refusal(countsDead bool) command.Result {
	for _, key := range d.order {
		c := d.Keys.Find(key)
		most := c.capacity(d.Cap)
		unstarted, dead := c.againstCap(countsDead)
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
