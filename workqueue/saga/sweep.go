package saga

import (
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/workqueue"
)

const (
	sweepInterval = 30 * time.Second
	// A sweep reads every unfinished run, so it is skipped while no task fails, but only this many
	// times in a row: a middleware can also end a task without failing it.
	maxSkippedSweeps = 20
)

// sweepLoop sweeps until ctx ends. A sweep that fails is repeated at the next interval.
func (s *store) sweepLoop(ctx context.Context, q *workqueue.Queue[ticket]) {
	failed, skipped := -1, 0
	for wait.Sleep(ctx, sweepInterval) {
		stats, err := q.Stats(ctx)
		if err != nil || (stats.Failed == failed && skipped < maxSkippedSweeps) {
			skipped++
		} else if s.sweep(ctx, q) == nil {
			failed, skipped = stats.Failed, 0
		}
		if err == nil && stats.Dead > 0 && stats.Dead <= maxPage {
			s.purgeReplaced(ctx, q, stats.Dead)
		}
	}
}

// purgeReplaced removes the dead tasks whose runs have a new task, because they would keep the alert for
// stuck runs on. A redrive leaves one if it times out after its commit, or if the old task still runs.
// A task stays if the record of its run is missing or cannot be read.
func (s *store) purgeReplaced(ctx context.Context, q *workqueue.Queue[ticket], dead int) {
	if stuck, more, err := s.page(ctx, stuckDir, "", dead); err != nil || more || len(stuck) == dead {
		return
	}
	for task, err := range q.List(ctx, workqueue.Filter{States: []string{"dead"}}) {
		var t ticket
		if err != nil || task.Payload(&t) != nil {
			continue
		}
		if r, _, err := s.find(ctx, t.ID); err == nil && r.Ticket != t.Ticket {
			_, _ = q.Purge(ctx, workqueue.Filter{IDs: []workqueue.TaskID{task.ID}}) // the next interval tries again
		}
	}
}

// sweep marks the unfinished runs whose task has ended as stuck. A record and its task are created
// together and the records are read first, so a task that is missing from the list has ended.
func (s *store) sweep(ctx context.Context, q *workqueue.Queue[ticket]) error {
	type deadTask struct {
		id  workqueue.TaskID
		err string
	}

	orphans := map[ticket]deadTask{}
	err := s.eachOpen(ctx, func(e kv.Entry) bool {
		if r, err := decodeRecord(e.Key, e.Value, e.Rev); err == nil && !r.Stuck {
			orphans[ticket{r.id, r.Ticket}] = deadTask{err: "it was cancelled or removed"}
		}
		return true
	})
	if err != nil || len(orphans) == 0 {
		return err
	}

	for task, err := range q.List(ctx, workqueue.Filter{States: []string{"ready", "scheduled", "waiting", "running", "dead"}}) {
		if err != nil {
			return err
		}
		var t ticket
		if task.Payload(&t) != nil {
			continue // not a task of this package
		}
		if _, ok := orphans[t]; ok && task.State == "dead" {
			orphans[t] = deadTask{task.ID, task.Err}
		} else {
			delete(orphans, t)
		}
	}

	for t, dead := range orphans {
		err := s.update(ctx, t.ID, func(r *record) error {
			// The run may have ended or got a new task since the records were read.
			if r.finished() || r.Stuck || r.Ticket != t.Ticket {
				return nil
			}
			r.Stuck, r.Task, r.Blocked = true, dead.id, ""
			r.Err = clip("the run's task ended early: "+dead.err, maxText)
			return s.save(ctx, r)
		})
		if err != nil && !errors.Is(err, ErrNotFound) {
			return err
		}
	}
	return nil
}
