package tasktable

import (
	"fmt"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/uniquekeys"
)

// observed is what a queue counts for [Table.Occupancy] alone. It is not stored, and no rule reads it.
type observed struct {
	saves             uint64 // see QueueOccupancy
	snoozes, refusals uint32 // likewise; they may wrap around

	asides [holders]uint64 // the queue's part of Table.asides
}

// The classes of tasks whose memory is reported apart.
const (
	unfinishedHolder = iota
	deadHolder
	noHolder
	holders
)

func holderOf(place command.TaskState) int {
	switch {
	case place == command.StateDead:
		return deadHolder
	case place == command.StateNone || place >= command.StateDone:
		return noHolder
	}
	return unfinishedHolder
}

// moveAside follows a task that has just left the place from.
func (x *task) moveAside(from command.TaskState) {
	if x.more != nil && x.more.counted != 0 {
		x.queue.observed.asides[holderOf(from)] -= uint64(x.more.counted)
		x.queue.observed.asides[holderOf(x.place)] += uint64(x.more.counted)
	}
}

// hasFinished reports whether a task has finished, in which case it may also be forgotten.
func (t *Table) hasFinished(id command.TaskID) bool {
	x := t.peekID(id)
	return x == nil || x.place >= command.StateDone
}

// noteEnd counts an attempt that was snoozed or refused.
func (o *observed) noteEnd(e *command.End) {
	snoozed := e.How == command.EndRelease && e.Reader == 0 && !e.Unstarted && !e.Interrupted
	switch {
	case snoozed && isRefusalDelay(time.Duration(e.Delay)):
		o.refusals++
	case snoozed:
		o.snoozes++
	case e.How == command.EndRetry && strings.Contains(e.Err, "memory_bytes"): // the handler has kept only the refusal's text
		o.refusals++
	}
}

// isRefusalDelay reports whether a worker may have drawn d after a refusal. Workers of all releases report a
// refusal as a snooze without a reason, for a random number of nanoseconds between 0.5 s and 30 s. The delays
// that programs choose are nearly always whole milliseconds.
func isRefusalDelay(d time.Duration) bool {
	return d >= time.Second/2 && d < 30*time.Second && d%time.Millisecond != 0
}

// CheckObserved verifies the sums of bytes in observed. It is for tests, and not part of [Table.Check], because
// a wrong estimate in a report is no reason to refuse a snapshot or a backup.
func (t *Table) CheckObserved() error {
	for name, q := range t.queues {
		want := observed{saves: q.observed.saves, snoozes: q.observed.snoozes, refusals: q.observed.refusals}
		var outliving int64
		for u := range q.uniques.All() {
			if t.hasFinished(u.ID) {
				outliving += uniquekeys.Memory(u.Name)
			}
		}
		for x := range q.submits() {
			if x.more != nil {
				want.asides[holderOf(x.place)] += uint64(x.more.counted)
			}
		}

		if counted := q.uniques.Outliving(); counted != outliving {
			return fmt.Errorf("tasks: queue %q counts %d bytes of outliving keys as %d", name, outliving, counted)
		}
		if q.observed != want {
			return fmt.Errorf("tasks: queue %q counts %+v as %+v", name, want, q.observed)
		}
	}
	return nil
}
