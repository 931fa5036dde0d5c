package tasktable

import (
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/fairkeys"
)

// Other keys can take the room beside a key, so the room alone does not tell a task that submits its successor from a
// fan-out. A queue therefore remembers how large a key was when its accepted work first crowded a limit. That work may
// keep the key at this size, but not enlarge it.

// ceiling is the size of a holder when it began to crowd each limit, or 0 where it does not.
type ceiling struct {
	key   string
	sizes [sharedLimits]uint64
}

func (c *ceiling) Fields(k *codec.Coder) {
	k.String(&c.key)
	for i := range c.sizes {
		k.Uint64(&c.sizes[i])
	}
}

func (q *queue) findCeiling(key string) (int, bool) {
	return slices.BinarySearchFunc(q.ceilings, key, func(c ceiling, key string) int { return strings.Compare(c.key, key) })
}

func (q *queue) ceilingOf(key string) ceiling {
	if i, found := q.findCeiling(key); found {
		return q.ceilings[i]
	}
	return ceiling{key: key}
}

// setCeiling stores a ceiling, or removes one that has no size.
func (q *queue) setCeiling(c ceiling) {
	empty := c == ceiling{key: c.key}
	switch i, found := q.findCeiling(c.key); {
	case found && empty:
		q.ceilings = slices.Delete(q.ceilings, i, i+1)
	case found:
		q.ceilings[i] = c
	case !empty:
		q.ceilings = slices.Insert(q.ceilings, i, c)
	}
}

// reviewCeilings sets or removes the ceilings of the keys of a submit, before its tasks are added.
func (t *Table) reviewCeilings(q *queue, tasks []command.TaskSpec, h command.Headroom) {
	if !t.sharesDead() || (h == command.NoHeadroom && len(q.ceilings) == 0) {
		return
	}

	for i := range tasks {
		key := tasks[i].FairKey
		if i > 0 && key == tasks[i-1].FairKey {
			continue
		}

		c, u := q.ceilingOf(key), q.usageOf(key)
		for l := range sharedLimits {
			switch {
			case !t.crowdsLimit(q, key, u, l, command.WorkHeadroom):
				c.sizes[l] = 0
			case c.sizes[l] == 0 && h != command.NoHeadroom && u.Unfinished[fairkeys.ByTasks] > 0: // see dropIdleCeiling
				c.sizes[l] = l.held(u)
			}
		}
		q.setCeiling(c)
	}
}

// dropIdleCeiling removes the ceiling of a key that has no unfinished task, so that it does not outlive the key.
func (q *queue) dropIdleCeiling(c *fairkeys.Account) {
	if len(q.ceilings) > 0 && c != nil && c.Usage().Unfinished[fairkeys.ByWeight] == 0 {
		q.setCeiling(ceiling{key: c.Key})
	}
}

// belowCeiling reports whether accepted work may add a task to a holder that crowds a limit. earlier is the holder's
// tasks that precede it in the same submit.
func (q *queue) belowCeiling(key string, u fairkeys.Usage, l sharedLimit, earlier fairkeys.Size) bool {
	most := q.ceilingOf(key).sizes[l]
	if most == 0 {
		most = l.held(u)
	}

	// A running task and its successor exist at the same time, and their sizes may differ.
	running := q.count[command.StateRunning]
	if key != "" {
		running = q.keys().Find(key).Running()
	}
	tasks := max(u.Unfinished[fairkeys.ByTasks], 1)
	slack := min(running, tasks)*(l.measure(u.Unfinished)/tasks) + most/64

	return l.held(u)+l.measure(earlier) <= most+slack
}
