package executor

import (
	"bytes"
	"context"
	"sync"
	"time"

	"github.com/clatter-go/clatter/workqueue/queuetype"
)

const drainingWork = "docs/runbooks/full-cluster.md#writing-work-that-drains"

// noteRestart is called for an attempt that a refusal has ended, and whose task will run again. If it has
// submitted tasks and saved no new checkpoint, backpressure learns of it, and the repeats are reported.
func (x *Executor) noteRestart(ctx context.Context, j *Job, v *Outcome) {
	f := fanOutOf(ctx)
	if f == nil || !bytes.Equal(v.Checkpoint, j.Checkpoint) {
		return
	}

	for _, queue := range f.refusedHalfway() {
		if f.pool.mayWait() && x.backpressure.learn(queue) {
			x.warn("waiting", j, "a refusal has restarted a handler's loop, so the loops of this queue will wait for room", v.Err,
				"target", queue, "see", drainingWork)
		}
	}

	f.mu.Lock()
	repeats, unique, firstKey := f.keyless, f.unique, f.firstKey
	f.mu.Unlock()
	if unique > 0 && x.acceptedKeys.repeats(j.ID, firstKey) {
		repeats += unique
	}
	if repeats > 0 {
		x.Metrics.RepeatChildren(uint64(repeats), time.Since(f.began))
		x.warn("repeating", j, "a task's children are being repeated, because a refusal restarts its handler after it has submitted them; "+
			"save a cursor, or give each child a once key or request ID", v.Err, "children", repeats, "see", drainingWork)
	}
}

// maxAcceptedKeys limits acceptedKeys. Forgetting them only delays a report by one restart.
const maxAcceptedKeys = 1024

// acceptedKeys has the first unique key that the cluster accepted from each restarted attempt. Such a key
// prevents a repeat only until its task has ended or its window has passed, so accepting it again proves one.
type acceptedKeys struct {
	mu   sync.Mutex
	seen map[childKey]struct{}
}

type childKey struct {
	parent queuetype.TaskID
	unique string
}

// repeats adds a key, and reports whether it was there.
func (a *acceptedKeys) repeats(parent queuetype.TaskID, unique string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	key := childKey{parent, unique}
	if _, seen := a.seen[key]; seen {
		return true
	}

	if a.seen == nil || len(a.seen) >= maxAcceptedKeys {
		a.seen = map[childKey]struct{}{}
	}
	a.seen[key] = struct{}{}
	return false
}
