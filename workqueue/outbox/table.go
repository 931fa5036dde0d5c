package outbox

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/workqueue/internal/stored"
)

// Limits of one batch. A larger row is a batch of its own.
const (
	batchRows  = 512
	batchBytes = 256 << 10 // a larger transaction could drop trace contexts
)

// table reads and writes the rows of an outbox.
type table struct {
	db        *sql.DB
	dialect   Dialect
	name      string
	outbox    string
	insertion string
	identity  atomic.Int64  // as last read; see headerID
	running   chan struct{} // see maxRunning
}

// ref names a row.
type ref struct{ id, token int64 }

type row struct {
	ref
	queue string
	task  []byte
}

func (t *table) insert(ctx context.Context, tx Tx, task *stored.Task) error {
	_, err := tx.ExecContext(ctx, t.insertion, rand.Int64(), task.Queue, task.Encode(), time.Unix(0, task.Made).UnixMilli())
	return err
}

// selection is the waiting rows of some queues, or of all others.
type selection struct {
	queues []string
	except bool
	limit  int
}

// maxRanges limits the queues that a filter skips by index. SQLite limits the depth of an expression.
const maxRanges = 100

// filter returns the condition for the selected rows and the header, whose queue is empty.
func (s selection) filter() (text string, args []any) {
	if len(s.queues) == 0 {
		return "", nil
	}
	queues := slices.Sorted(slices.Values(s.queues))
	for _, queue := range queues {
		args = append(args, queue)
	}
	list := "(?" + strings.Repeat(", ?", len(queues)-1) + ")"
	if !s.except {
		return " AND (id = -1 OR queue IN " + list + ")", args
	}
	// NOT IN alone reads the whole backlog of a blocked queue. The ranges between the names let the
	// index skip it. They cover every other name under any collation.
	text = " AND queue NOT IN " + list + " AND (batch = 0"
	for _, queue := range queues[:min(len(queues), maxRanges)] {
		text += " AND queue < ? OR batch = 0 AND queue > ?"
		args = append(args, queue, queue)
	}
	return text + ")", args
}

// waiting returns the first rows of a selection, and the identity that the table had at that moment.
// It keeps no high-water mark, because rows do not commit in the order of their IDs.
func (t *table) waiting(ctx context.Context, s selection) (identity int64, _ []row, _ error) {
	filter, args := s.filter()
	text := "SELECT id, token, queue, task FROM %s WHERE batch = 0 AND id >= -1" + filter + " ORDER BY id LIMIT ?"
	rows, err := query(ctx, t, text, append(args, s.limit+1), scanRows)
	if err != nil {
		return 0, nil, err
	}
	if len(rows) == 0 || rows[0].id != headerID || string(rows[0].task) != t.outbox {
		identity, err = t.identify(ctx)
		return identity, nil, err
	}
	return rows[0].token, rows[1:], nil
}

// scanRows reads the header and one batch.
func scanRows(rows *sql.Rows) (all []row, _ error) {
	for size := 0; rows.Next(); {
		var r row
		if err := rows.Scan(&r.id, &r.token, &r.queue, &r.task); err != nil {
			return nil, err
		}
		if size += len(r.task); size > batchBytes && len(all) > 1 {
			break
		}
		all = append(all, r)
	}
	return all, nil
}

// change applies assignments to those of the rows that meet a condition. Without assignments it
// deletes them.
func (t *table) change(ctx context.Context, rows []ref, set, where string, args ...any) (int64, error) {
	if len(rows) == 0 {
		return 0, nil
	}
	target, remove := "%s", "DELETE FROM "
	if t.dialect == MySQL { // it would scan a small table, and wait for every uncommitted row
		target, remove = "%s FORCE INDEX (PRIMARY)", "DELETE %s FROM "
	}
	verb := remove + target
	if set != "" {
		verb = "UPDATE " + target + " SET " + set
	}
	var ids, tokens []byte
	for _, r := range rows {
		ids, tokens = strconv.AppendInt(append(ids, ','), r.id, 10), strconv.AppendInt(append(tokens, ','), r.token, 10)
	}
	return t.exec(ctx, fmt.Sprintf("%s WHERE id IN (%s) AND token IN (%s) AND %s", verb, ids[1:], tokens[1:], where), args...)
}

// settle removes the rows of a batch from those that wait.
func (t *table) settle(ctx context.Context, rows []ref, batch int64, keep bool) error {
	set := ""
	if keep {
		set = fmt.Sprintf("batch = %d, relayed = %d, error = NULL", batch, time.Now().UnixMilli())
	}
	// The addition keeps the planner from scanning the index on batch.
	_, err := t.change(ctx, rows, set, fmt.Sprint("batch + 0 < ", batch))
	return err
}

var scanRefs = each(func(r *ref) []any { return []any{&r.id, &r.token} })

// replay makes the rows of the batches between two numbers wait again, and counts them.
func (t *table) replay(ctx context.Context, after, before int64) (total int64, _ error) {
	for {
		rows, err := query(ctx, t, "SELECT id, token FROM %s WHERE batch > ? AND batch < ? ORDER BY batch, id LIMIT ?", []any{after, before, batchRows}, scanRefs)
		if err != nil || len(rows) == 0 {
			return total, err
		}
		n, err := t.change(ctx, rows, "batch = 0", fmt.Sprintf("batch > %d AND batch < %d", after, before))
		if total += n; err != nil {
			return total, err
		}
	}
}

// expire deletes some of the kept rows, up to a batch number, that were relayed before a time.
func (t *table) expire(ctx context.Context, batch int64, before time.Time) (more bool, _ error) {
	const oldest = "SELECT id, token, relayed FROM %s WHERE batch > 0 AND batch <= ? ORDER BY batch, id LIMIT ?"
	rows, err := query(ctx, t, "SELECT id, token FROM ("+oldest+") oldest WHERE relayed < ?", []any{batch, batchRows, before.UnixMilli()}, scanRefs)
	if err == nil {
		_, err = t.change(ctx, rows, "", fmt.Sprintf("batch > 0 AND batch <= %d", batch))
	}
	return len(rows) > batchRows/2, err
}
