package outbox

import (
	"context"
	"errors"
	"slices"
	"time"
)

const (
	// listPause is the least time between two lists for each held row, so that their cost per second is bounded.
	listPause = 10 * time.Microsecond
	// probedRows is how many of a queue's last IDs are read to find out whether a list would show a new row.
	probedRows = 64
)

// bypass relays a queue in which some fair keys are full.
//
// No column has a row's keys, so it reads each row once, and relays it or puts it into a lane. To find new rows it
// lists the IDs of the whole queue. A cursor would not do: a row can commit behind it, and be overtaken.
type bypass struct {
	lanes     *lanes
	unread    []int64 // listed, and in no lane; ascending
	listedAt  time.Time
	outdated  bool // the queue has a row that the last list lacks
	lanesTurn bool // if both a lane and unread rows are due
}

// listAt returns when the queue is to be listed again. The probe can miss a row that commits late or is retried.
func (b *bypass) listAt() time.Time {
	pause := time.Duration(len(b.lanes.held)) * listPause
	if !b.outdated {
		pause = cursorLifetime + 10*pause
	}
	return b.listedAt.Add(pause)
}

// due returns when there is work to do, unless a new row comes first.
func (b *bypass) due() time.Time {
	if len(b.unread) > 0 || len(b.lanes.byKey) == 0 {
		return time.Time{}
	}
	if l := b.lanes.next(); l != nil && l.until.Before(b.listAt()) {
		return l.until
	}
	return b.listAt()
}

// refresh looks for new rows, once those of the last list are read.
func (b *bypass) refresh(ctx context.Context, t *table, queue string) error {
	if len(b.unread) > 0 {
		return nil
	}
	list := func(from string, args []any) ([]int64, error) {
		ids, err := query(ctx, t, "SELECT id"+from, args, each(func(id *int64) []any { return []any{id} }))
		return slices.DeleteFunc(ids, b.lanes.has), err
	}

	if !b.outdated && time.Now().Before(b.listAt()) {
		ids, err := list(t.inQueue(queue).last(probedRows))
		if err != nil {
			return err
		}
		b.outdated = len(ids) > 0
	}

	if !time.Now().Before(b.listAt()) {
		ids, err := list(t.inQueue(queue).after(headerID, maxListed))
		if err != nil {
			return err
		}
		b.unread, b.listedAt, b.outdated = ids, time.Now(), false
		b.lanes.forgetReleased()
	}

	if len(b.unread) == 0 { // otherwise the refused row of a new lane may be among them
		b.lanes.closeEmpty()
	}
	return nil
}

// retryBypassed relays one batch of a queue with full keys. New rows and lanes take turns.
func (r *relay) retryBypassed(ctx context.Context, queue string, h *hold) (err error) {
	b := h.bypass
	l := b.lanes.next()
	laneDue := l != nil && !time.Now().Before(l.until)

	switch {
	case laneDue && (b.lanesTurn || len(b.unread) == 0):
		err = r.relayLane(ctx, queue, h, l)
	case len(b.unread) > 0:
		err = r.relayUnread(ctx, queue, h)
	case len(b.lanes.byKey) == 0:
		h.bypass, h.cursor = nil, cursor{}
	}
	return err
}

// relayUnread relays those of the next unread rows that need not wait, and puts the others into their lanes.
func (r *relay) relayUnread(ctx context.Context, queue string, h *hold) error {
	b := h.bypass
	ids := b.unread[:min(h.limit, len(b.unread))]
	var all, held []row
	_, refusals, err := r.pass(ctx, func(ctx context.Context) (batch, error) {
		read, err := r.readBypassed(ctx, h, b, ids)
		all = read.rows
		read.rows, held = b.lanes.split(all)
		return read, err
	})
	if errors.Is(err, errSilent) {
		h.limit = 1
	}
	if err != nil || h.bypass != b {
		return err
	}

	// After a refusal the same rows are split again, because more of them have to wait.
	if refused, ok := refusals[queue]; ok {
		b.lanesTurn = refused.ofKey()
		r.block(&refused)
		return nil
	}

	for i := range held {
		b.lanes.add(&held[i])
	}
	b.unread, b.lanesTurn = b.unread[countRead(ids, all):], true
	h.accepted(all)
	return nil
}

// relayLane sends ever larger batches of a lane, until its key is full again.
func (r *relay) relayLane(ctx context.Context, queue string, h *hold, l *lane) error {
	b := h.bypass
	ids := l.head(l.limit)
	rows, refusals, err := r.pass(ctx, func(ctx context.Context) (batch, error) { return r.readBypassed(ctx, h, b, ids) })
	if errors.Is(err, errSilent) {
		l.limit = 1
	}
	if err != nil || h.bypass != b {
		return err
	}

	refused, ok := refusals[queue]
	if !ok {
		b.lanes.release(l, countRead(ids, rows))
		l.until, l.limit = time.Now(), nextLimit(l.limit, rows)
		l.retry.Reset()
		b.lanesTurn, h.until = false, time.Now()
		h.retry.Reset()
		return nil
	}

	b.lanes.release(l, slices.Index(ids, refused.row.id))
	if !refused.ofKey() { // the lane keeps its turn, or new rows would take all the room that a full queue frees
		l.limit = 1
		r.block(&refused)
		return nil
	}
	b.lanes.backOff(l)
	b.lanesTurn = false
	h.refusedKey(&refused)
	r.report(&refused)
	return nil
}

// readBypassed returns the first of some rows that still wait. It returns none after a rewind has dropped b.
func (r *relay) readBypassed(ctx context.Context, h *hold, b *bypass, ids []int64) (batch, error) {
	if h.bypass != b {
		return batch{}, nil
	}
	from, args := r.table.waitingAmong(ids)
	return r.table.readBatch(ctx, from, args)
}

// countRead returns how many of the first IDs a read has covered. It omits the rows that no longer wait.
func countRead(ids []int64, rows []row) int {
	if len(rows) == 0 {
		return len(ids)
	}
	return slices.Index(ids, rows[len(rows)-1].id) + 1
}
