package tasktable

import (
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/internal/command"
)

// backlogBytes is what a queue must hold to have a backlog.
const backlogBytes = 64 << 10

// JoinsBacklog reports whether the tasks of c would wait behind a backlog of their queue.
//
// A task is deferred while its first attempt waits for a time or for other tasks. Deferred tasks keep no worker
// busy, so they count only against further ones. Otherwise reminders for tomorrow would stall today's work.
func (t *Table) JoinsBacklog(c *command.Submit) bool {
	q := t.queues[c.Queue]
	if q == nil {
		return false
	}

	ahead := q.pending + q.unstarted()*taskRoom
	if !slices.ContainsFunc(c.Tasks, mayBeDeferred) {
		ahead -= q.deferred
	}
	return ahead >= backlogBytes
}

// mayBeDeferred reports whether s may add a deferred task or enlarge one.
func mayBeDeferred(s command.TaskSpec) bool {
	return s.Delay != 0 || len(s.After) > 0 || s.Opens || s.Gated || s.Replace
}

func (x *task) isDeferred() bool {
	return x.claim == 0 && (x.place == command.StateScheduled || x.place == command.StateWaiting)
}

// countDeferred adds the task to queue.deferred or removes it. It is idempotent.
func (x *task) countDeferred(counts bool) {
	if x.more == nil || x.more.flags.has(flagDeferred) == counts {
		return
	}

	x.more.flags.set(flagDeferred, counts)
	if counts {
		x.queue.deferred += x.burden() + taskRoom
	} else {
		x.queue.deferred -= x.burden() + taskRoom
	}
}

func (t *Table) checkDeferred() error {
	bytes := map[*queue]uint64{}
	for x := range t.all() {
		if x.isDeferred() {
			bytes[x.queue] += x.burden() + taskRoom
		}
	}

	for name, q := range t.queues {
		if q.deferred != bytes[q] {
			return fmt.Errorf("tasks: queue %q counts %d deferred bytes as %d", name, bytes[q], q.deferred)
		}
	}
	return nil
}
