package outbox

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
	"github.com/clatter-go/clatter/workqueue/internal/stored"
)

// refusal is a row that has to wait, with the reason.
type refusal struct {
	row   row
	cause error
}

// ofKey reports whether the queue may still accept the rows of other fair keys.
func (f *refusal) ofKey() bool {
	_, ok := errors.AsType[stored.KeyError](f.cause)
	return ok
}

// hold is a queue that has refused a row. Until none of its rows waits, they are read separately, so
// that they keep their order and delay no other queue.
type hold struct {
	until  time.Time
	retry  wait.Backoff
	limit  int
	cursor cursor
	bypass *bypass // replaces the cursor while the rows of some fair keys are held

	atLimit bool // the refusal came from a limit of the cluster, so headroom may help
}

// due returns when the queue is to be tried again.
func (h *hold) due() time.Time {
	if h.bypass == nil {
		return h.until
	}
	if due := h.bypass.due(); due.After(h.until) {
		return due
	}
	return h.until
}

// accepted lets a larger batch follow these rows at once.
func (h *hold) accepted(rows []row) {
	h.until, h.limit = time.Now(), nextLimit(h.limit, rows)
	h.retry.Reset()
}

func nextLimit(limit int, rows []row) int {
	if len(rows) == 0 {
		return min(2*limit, batchRows)
	}
	return min(2*limit, fitting(rows))
}

// block makes the later rows of a refused row's queue wait, or only those of its fair key.
func (r *relay) block(f *refusal) {
	queue := f.row.queue
	h := r.blocked[queue]
	if h == nil {
		h = &hold{retry: wait.Backoff{First: rivalPause, Max: longestPause}}
		r.blocked[queue] = h
		r.listed = slices.DeleteFunc(r.listed, func(l listed) bool { return l.queue.Value() == queue })
	}
	r.report(f)

	h.limit = 1
	if !f.ofKey() {
		h.until, h.atLimit = time.Now().Add(h.retry.Next()), executor.Overloaded(f.cause)
		return
	}

	if h.bypass == nil {
		h.bypass = &bypass{lanes: newLanes()}
	}
	h.bypass.lanes.refuse(&f.row)
	h.refusedKey(f)
}

// refusedKey lets the other fair keys continue at once. The headroom for one key outlasts the refusal of another.
func (h *hold) refusedKey(f *refusal) {
	h.until, h.atLimit = time.Now(), h.atLimit || executor.Overloaded(f.cause)
}

func (r *relay) report(f *refusal) {
	message := "outbox: a queue accepts no tasks now, so its rows wait in the table"
	if f.ofKey() {
		message = "outbox: a fair key accepts no tasks now, so its rows wait in the table"
	}
	r.problem(message, fmt.Errorf("row %d for queue %s: %w", f.row.id, display.Quote(f.row.queue), f.cause))
}

func (r *relay) nextBlocked() (queue string, due time.Time, next *hold) {
	for name, h := range r.blocked {
		if at := h.due(); next == nil || at.Before(due) {
			queue, due, next = name, at, h
		}
	}
	return queue, due, next
}

// refreshBypasses looks for new rows in the queues that refuse only some fair keys.
func (r *relay) refreshBypasses(ctx context.Context) error {
	for queue, h := range r.blocked {
		if h.bypass == nil || time.Now().Before(h.until) {
			continue
		}
		if err := h.bypass.refresh(ctx, r.table, queue); err != nil {
			return err
		}
	}
	return nil
}

// retryBlocked sends ever larger batches to a blocked queue, until it refuses again or has caught up.
func (r *relay) retryBlocked(ctx context.Context) error {
	if err := r.refreshBypasses(ctx); err != nil {
		return err
	}
	queue, due, h := r.nextBlocked()
	if h == nil || time.Now().Before(due) {
		return nil
	}
	if h.atLimit {
		ctx = r.withAwaitedHeadroom(ctx, queue)
	}
	if h.bypass != nil {
		return r.retryBypassed(ctx, queue, h)
	}

	rows, refusals, err := r.pass(ctx, func(ctx context.Context) (batch, error) {
		return h.cursor.read(ctx, r.table, r.table.inQueue(queue), h.limit)
	})
	switch refused, ok := refusals[queue]; {
	case errors.Is(err, errSilent):
		h.limit = 1
	case ok:
		r.block(&refused)
	case err != nil:
	case len(rows) == 0:
		delete(r.blocked, queue)
	default:
		h.accepted(rows)
	}
	return err
}
