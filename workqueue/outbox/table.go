package outbox

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"math/rand/v2"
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
	hints     hints
	log       *slog.Logger
	header    atomic.Pointer[header] // as last read
	running   chan struct{}          // see maxRunning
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

// change applies assignments to those of the rows that meet a condition, in which the column batch
// must be written "batch + 0". Without assignments it deletes the rows.
func (t *table) change(ctx context.Context, rows []ref, set, where string, args ...any) (int64, error) {
	if len(rows) == 0 {
		return 0, nil
	}
	verb := "DELETE FROM %s"
	switch {
	case set != "":
		verb = "UPDATE %s" + t.hints.primary + " SET " + set
	case t.dialect == MySQL: // it would scan a small table, and wait for every uncommitted row
		verb = "DELETE %s FROM %s" + t.hints.primary
	}
	if t.dialect == SQLite {
		return t.execEach(ctx, verb+" WHERE id = ? AND token = ? AND "+where, args, rows)
	}
	var ids, tokens []int64
	for _, r := range rows {
		ids, tokens = append(ids, r.id), append(tokens, r.token)
	}
	return t.exec(ctx, fmt.Sprintf("%s WHERE id IN (%s) AND token IN (%s) AND %s", verb, commaList(ids), commaList(tokens), where), args...)
}

// keepNote records the Keep of a row, so that a relay with a lower one does not delete it early. It is
// stored in the column error, which every existing table has. Older releases leave that NULL.
const keepNote = "keep %d ms"

// settle removes the rows of a batch from those that wait.
func (t *table) settle(ctx context.Context, rows []ref, batch int64, keep time.Duration) error {
	set := ""
	if keep > 0 {
		set = fmt.Sprintf("batch = %d, relayed = %d, error = '"+keepNote+"'", batch, time.Now().UnixMilli(), keep.Milliseconds())
	}
	_, err := t.change(ctx, rows, set, fmt.Sprint("batch + 0 < ", batch))
	return err
}

var scanRefs = each(func(r *ref) []any { return []any{&r.id, &r.token} })

// replay makes the rows of the batches between two numbers wait again, and counts them.
func (t *table) replay(ctx context.Context, after, before int64) (total int64, _ error) {
	for {
		text := "SELECT id, token FROM %s" + t.hints.byBatch + " WHERE batch > ? AND batch < ? ORDER BY batch, id LIMIT ?"
		rows, err := query(ctx, t, text, []any{after, before, batchRows}, scanRefs)
		if err != nil || len(rows) == 0 {
			return total, err
		}
		n, err := t.change(ctx, rows, "batch = 0, error = NULL", fmt.Sprintf("batch + 0 > %d AND batch + 0 < %d", after, before))
		total += n
		if err != nil {
			return total, err
		}
	}
}

// expire deletes some of the kept rows, up to a batch number, that are older than both keep and their own Keep.
func (t *table) expire(ctx context.Context, batch int64, keep time.Duration) (more bool, _ error) {
	type kept struct {
		ref
		relayed int64
		note    sql.NullString
	}
	now := time.Now().UnixMilli()
	// SUBSTR lets MySQL keep the derived table in memory.
	oldest := "SELECT id, token, relayed, SUBSTR(error, 1, 32) AS note FROM %s" + t.hints.byBatch + " WHERE batch > 0 AND batch <= ? ORDER BY batch, id LIMIT ?"
	found, err := query(ctx, t, "SELECT id, token, relayed, note FROM ("+oldest+") oldest WHERE relayed < ?",
		[]any{batch, batchRows, now - keep.Milliseconds()},
		each(func(k *kept) []any { return []any{&k.id, &k.token, &k.relayed, &k.note} }))
	if err != nil {
		return false, err
	}
	var rows []ref
	for _, k := range found {
		var own int64
		if _, err := fmt.Sscanf(k.note.String, keepNote, &own); err != nil || k.relayed < now-own {
			rows = append(rows, k.ref)
		}
	}
	_, err = t.change(ctx, rows, "", fmt.Sprintf("batch + 0 > 0 AND batch + 0 <= %d", batch))
	return len(rows) > batchRows/2, err
}
