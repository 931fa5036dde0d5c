package saga

import (
	"context"
	"database/sql"
	"fmt"
	"strings"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/sqltext"
)

// maxSQLKey is what fits the name column when every byte is escaped.
const maxSQLKey = 256

// SQLOnce reports whether a participant should do the work of a call. It records the call in tx, so
// the record and the work commit together. run is false for a repeated Do or Undo, and for an Undo
// whose Do never committed.
//
// A Do that arrives after its Undo gets [ErrUndone] inside a [Fail], so that the run turns back. A
// participant in another process must answer it as a failure. If ctx comes from a step without an Undo,
// the same holds after the Undo of any earlier step that uses this table.
//
// A run that is repeated after a restore can turn back although it had succeeded. If ctx comes from
// the step, and this table shows a Do of the Final step (or else the last) that the repeat has not
// reached, an Undo gets [ErrCompleted] inside a [Fail], and the run is stuck.
//
// Call it first in the transaction, and commit also when run is false: that is how an Undo stops a
// late Do. After an error, roll back and return it from the step. Calls with one key wait for each
// other; in place of that, a database may end one with a serialization failure or a deadlock.
//
// It works on PostgreSQL, MySQL, MariaDB and SQLite, at every isolation level. table is an unquoted
// identifier, optionally with a schema, that names this table:
//
//	CREATE TABLE saga_calls (
//		name  VARCHAR(768) NOT NULL PRIMARY KEY,
//		dos   BIGINT       NOT NULL,
//		undos BIGINT       NOT NULL
//	)
//
// Further columns need defaults. Delete a row only when no call of its run can arrive any more.
func SQLOnce(ctx context.Context, tx *sql.Tx, table string, c Call) (run bool, err error) {
	switch {
	case tx == nil:
		err = invalid("the transaction", "is nil")
	case !sqltext.IsTableName(table):
		err = invalid("the table name", "must be up to 63 letters, digits and underscores, not begin with a digit, and may follow a schema and a dot")
	case c.Key == "" || len(c.Key) > maxSQLKey:
		err = invalid("the call's Key", "has %d bytes, and needs 1 to %d", len(c.Key), maxSQLKey)
	default:
		run, err = countCall(ctx, tx, table, c)
	}
	if err != nil {
		return false, fmt.Errorf("record call %s in table %s: %w", display.Quote(c.Key), display.Quote(table), err)
	}
	return run, nil
}

// countCall writes the row before it reads it. The write locks the newest version of the row at every
// isolation level, and a transaction always reads its own writes.
func countCall(ctx context.Context, tx *sql.Tx, table string, c Call) (run bool, err error) {
	var mysql int // only MySQL and MariaDB execute the text inside /*! */
	if err := tx.QueryRowContext(ctx, `SELECT 0 /*! + 1 */`).Scan(&mysql); err != nil {
		return false, err
	}

	upsert := `INSERT INTO %s AS c (name, dos, undos) VALUES ('%s', %s) ON CONFLICT (name) DO UPDATE SET %s = c.%[4]s + 1`
	if mysql == 1 {
		upsert = `INSERT INTO %s (name, dos, undos) VALUES ('%s', %s) ON DUPLICATE KEY UPDATE %s = %[4]s + 1`
	}
	name, first, column := sqltext.Escape(c.Key), "1, 0", "dos"
	if c.Undo {
		first, column = "0, 1", "undos"
	}
	if _, err := tx.ExecContext(ctx, fmt.Sprintf(upsert, table, name, first, column)); err != nil {
		return false, err
	}

	var dos, undos int64
	if err := tx.QueryRowContext(ctx, fmt.Sprintf(`SELECT dos, undos FROM %s WHERE name = '%s'`, table, name)).Scan(&dos, &undos); err != nil {
		return false, err
	}

	if c.Undo {
		// An Undo without a Do has nothing to revert. Its count stays, and refuses a Do that arrives late.
		if undos > 1 || dos == 0 {
			return false, nil
		}
		return true, checkNotCompleted(ctx, tx, table, c)
	}

	if earlier, ok := ctx.Value(earlierKey{c.Key}).(otherSteps); ok && undos == 0 {
		if undos, err = earlier.count(ctx, tx, table, "undos > 0"); err != nil {
			return false, err
		}
	}
	if undos > 0 {
		return false, Fail(ErrUndone)
	}
	return dos == 1, nil
}

// checkNotCompleted refuses an Undo if an earlier execution of its run has passed the point of no return.
func checkNotCompleted(ctx context.Context, tx *sql.Tx, table string, c Call) error {
	unreached, ok := ctx.Value(unreachedKey{c.Key}).(otherSteps)
	if !ok {
		return nil
	}
	done, err := unreached.count(ctx, tx, table, "dos > 0 AND undos = 0")
	if done > 0 {
		return Fail(ErrCompleted)
	}
	return err
}

// unreachedKey is the context key of the steps from the point of no return on, in an Undo of a run
// that turned back before them.
type unreachedKey struct{ call string }

// earlierKey is the context key of the steps before one without an Undo, whose own row cannot show
// that the run was undone.
type earlierKey struct{ call string }

// otherSteps are steps of a call's run.
type otherSteps struct {
	saga, id string
	names    []string
}

func (e otherSteps) count(ctx context.Context, tx *sql.Tx, table, condition string) (n int64, err error) {
	keys := make([]string, len(e.names))
	for i, step := range e.names {
		keys[i] = sqltext.Escape(callKey(e.saga, e.id, step))
	}
	err = tx.QueryRowContext(ctx, fmt.Sprintf(`SELECT COUNT(*) FROM %s WHERE %s AND name IN ('%s')`, table, condition, strings.Join(keys, "', '"))).Scan(&n)
	return n, err
}
