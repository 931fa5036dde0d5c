package outbox

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"time"
)

// batch is some waiting rows in the order of their IDs, and the identity that the table had when they were read.
type batch struct {
	identity int64
	rows     []row
}

// readBatch completes and runs a query for waiting rows.
func (t *table) readBatch(ctx context.Context, from string, args []any) (batch, error) {
	text := "SELECT id, token, queue, task, COALESCE((SELECT token" + t.atHeader() + "), 0)" + from
	for range 3 {
		b, err := query(ctx, t, text, args, scanBatch)
		if err != nil || len(b.rows) == 0 || b.identity == t.header.Load().identity {
			return b, err
		}
		if _, err := t.identify(ctx); err != nil {
			return batch{}, err
		}
	}
	return batch{}, fmt.Errorf("the header row (id -1) of table %s keeps changing: check that all connections go to the primary server", t.name)
}

func scanBatch(rows *sql.Rows) (b batch, _ error) {
	for size := 0; rows.Next(); {
		var r row
		if err := rows.Scan(&r.id, &r.token, &r.queue, &r.task, &b.identity); err != nil {
			return batch{}, err
		}
		size += len(r.task)
		if size > batchBytes && len(b.rows) > 0 {
			break
		}
		b.rows = append(b.rows, r)
	}
	return b, nil
}

// cursorLifetime limits how long a row waits behind a cursor, after a late commit or a Retry.
const cursorLifetime = 5 * time.Second

// cursor is a position in a backlog. It lets reads skip the index entries of relayed rows, which stay
// until the database cleans them up, and cost a read each while an old transaction is open.
//
// Rows do not commit in the order of their IDs, so one can appear behind the cursor. The transactions
// that follow it cannot overtake it, because the cursor stops at the last ID that existed before it moved.
type cursor struct {
	after, last int64
	expires     time.Time
}

// read returns the next rows of a span, and none only if the whole span is empty.
func (c *cursor) read(ctx context.Context, t *table, s span, limit int) (batch, error) {
	if time.Now().Before(c.expires) {
		from, args := s.after(c.after, limit)
		b, err := t.readBatch(ctx, from, args)
		if err != nil {
			return batch{}, err
		}
		b.rows = slices.DeleteFunc(b.rows, func(r row) bool { return r.id > c.last })
		if len(b.rows) > 0 {
			c.after = b.rows[0].id - 1
			return b, nil
		}
	}
	*c = cursor{}
	from, args := s.after(headerID, limit)
	b, err := t.readBatch(ctx, from, args)
	if err != nil || 2*len(b.rows) < limit { // no backlog
		return b, err
	}
	last, err := t.highest(ctx, "id")
	if err == nil {
		*c = cursor{after: headerID, last: last, expires: time.Now().Add(cursorLifetime)}
	}
	return b, err
}
