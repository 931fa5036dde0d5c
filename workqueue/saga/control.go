package saga

import (
	"context"
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/workqueue"
)

// update calls change with a run's record, and again if the write that it makes finds a newer one.
func (s *store) update(ctx context.Context, id string, change func(*record) error) error {
	for {
		r, _, err := s.find(ctx, id)
		if err == nil {
			err = change(r)
		}
		if !errors.Is(err, kv.ErrConflict) {
			return err
		}
	}
}

func (s *store) abort(ctx context.Context, id, reason string) error {
	cause := "aborted"
	if reason != "" {
		cause = clip(cause+": "+reason, maxText)
	}
	return runError("abort", s.name, id, s.update(ctx, id, func(r *record) error {
		switch {
		case r.Undo:
			return nil
		case r.finished():
			return fmt.Errorf("%w: it is done", ErrTooLate)
		case r.At >= r.Final:
			return fmt.Errorf("%w: its final step %s may have begun", ErrTooLate, display.Quote(r.Steps[r.Final]))
		}
		r.turnBack(cause)
		if r.Stuck {
			return s.relaunch(ctx, r)
		}
		if err := s.save(ctx, r, 0); err != nil {
			return err
		}
		// The task may be waiting for its next attempt. If this fails, it wakes within maxBackoff.
		if q, err := s.queue(r.Lease); err == nil && r.Task != "" {
			_ = q.RunNow(ctx, r.Task)
		}
		return nil
	}))
}

func (s *store) redrive(ctx context.Context, id string) error {
	return runError("redrive", s.name, id, s.update(ctx, id, func(r *record) error {
		if status := r.status(); status != Stuck {
			return fmt.Errorf("%w: it is %v", ErrNotStuck, status)
		}
		return s.relaunch(ctx, r)
	}))
}

// relaunch gives a stuck run a new task.
func (s *store) relaunch(ctx context.Context, r *record) error {
	q, err := s.queue(r.Lease)
	if err != nil {
		return err
	}
	dead := r.Task
	if err := s.launch(ctx, q, r); err != nil {
		return err
	}
	// The old task only counts among the queue's dead tasks. If this fails, it expires.
	if dead != "" {
		_, _ = q.Purge(ctx, workqueue.Filter{IDs: []workqueue.TaskID{dead}})
	}
	return nil
}
