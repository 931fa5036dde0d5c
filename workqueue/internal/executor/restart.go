package executor

import (
	"bytes"
	"context"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/telemetry/recorder"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

const drainingWork = "docs/runbooks/full-cluster.md#writing-work-that-drains"

// noteRestart is called for an attempt whose task will run again. If it was refused and has saved no new
// checkpoint, its repeats are reported. If it has also returned the refusal, backpressure learns of it.
func (x *Executor) noteRestart(ctx context.Context, j *Job, v *Outcome) {
	f := fanOutOf(ctx)
	if f == nil || !bytes.Equal(v.Checkpoint, j.Checkpoint) {
		return
	}

	returned := v.cause == recorder.Overloaded
	if returned && f.mayWait() {
		x.backpressure.restarted.add(taskNote{task: j.ID})
		for _, queue := range f.refusedHalfway() {
			if x.backpressure.learn(queue) {
				x.warn("waiting", j, "a refusal has restarted a handler's loop, so the loops of this queue will wait for room", v.Err,
					"target", queue, "see", drainingWork)
			}
		}
	}

	f.mu.Lock()
	refused, repeats, unique, firstKey := f.refused || f.waited, f.keyless, f.unique, f.firstKey
	f.mu.Unlock()
	if !returned && !refused {
		return
	}

	// A unique key prevents a repeat only until its task has ended or its window has passed.
	if unique > 0 && !x.acceptedKeys.add(taskNote{j.ID, firstKey}) {
		repeats += unique
	}
	if repeats > 0 {
		x.Metrics.RepeatChildren(uint64(repeats), time.Since(f.began))
		x.warn("repeating", j, "a task's children are being repeated, because a refusal restarts its handler after it has submitted them; "+
			"save a cursor, or give each child a once key or request ID", v.Err, "children", repeats, "see", drainingWork)
	}
}

// maxTaskNotes limits a taskSet. A task that it forgets needs one more restart to be known again.
const maxTaskNotes = 4096

// taskSet remembers something about tasks from one attempt to the next. The zero value is ready.
type taskSet struct {
	mu    sync.Mutex
	notes map[taskNote]struct{}
}

type taskNote struct {
	task   queuetype.TaskID
	detail string
}

// add reports whether n is new. At the limit it forgets any other note.
func (s *taskSet) add(n taskNote) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.notes[n]; known {
		return false
	}

	for other := range s.notes {
		if len(s.notes) < maxTaskNotes {
			break
		}
		delete(s.notes, other)
	}
	if s.notes == nil {
		s.notes = map[taskNote]struct{}{}
	}
	s.notes[n] = struct{}{}
	return true
}

func (s *taskSet) remove(n taskNote) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.notes, n)
}

func (s *taskSet) has(n taskNote) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, known := s.notes[n]
	return known
}
