package outbox

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/wait"
)

const (
	statementTimeout = 20 * time.Second
	finishGrace      = 250 * time.Millisecond // for a statement to finish before it is cancelled
	cancelGrace      = time.Second            // for a driver to return after its context has ended
	maxRunning       = 16                     // statements of one handle, including abandoned ones
)

var errSilent = fmt.Errorf("the database has not answered for %v, or its pool has no free connection: %w", statementTimeout, context.DeadlineExceeded)

// bounded calls fn with a time limit, and abandons it if it ignores that, as lib/pq does on a silent
// connection. Every statement of a relay is safe however late it takes effect.
//
// A statement may finish for a moment after ctx has ended. Cancelling it costs a connection, and
// a cancel request can crash PgBouncer 1.18.
func bounded[T any](ctx context.Context, t *table, fn func(context.Context) (T, error)) (none T, _ error) {
	ctx, cancel := context.WithTimeoutCause(ctx, statementTimeout, errSilent)
	defer cancel()
	// The select below may choose a free place although ctx has ended.
	if ctx.Err() != nil {
		return none, context.Cause(ctx)
	}

	statement, interrupt := context.WithCancel(context.WithoutCancel(ctx))
	defer interrupt()
	select {
	case t.running <- struct{}{}:
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}

	var result T
	var err error
	done := make(chan struct{})
	go func() {
		result, err = fn(statement)
		// Freed here and not by the caller, so that an abandoned statement keeps its place until it returns.
		<-t.running
		close(done)
	}()

	select {
	case <-done:
		return result, cmp.Or(context.Cause(ctx), err)
	case <-ctx.Done():
		wait.SleepOr(statement, finishGrace, done)
		interrupt()
		wait.SleepOr(context.WithoutCancel(ctx), cancelGrace, done)
		return none, context.Cause(ctx)
	}
}

// statement puts the table's name in place of %s, and the dialect's parameters in place of each ?.
func (t *table) statement(text string) string {
	text = strings.ReplaceAll(text, "%s", t.name)
	if t.dialect != PostgreSQL {
		return text
	}
	parts := strings.Split(text, "?")
	for i := 1; i < len(parts); i++ {
		parts[i] = strconv.Itoa(i) + parts[i]
	}
	return strings.Join(parts, "$")
}

// exec returns the number of rows that a statement has changed. It begins no transaction, whose
// locks would stop all relays if this machine were lost before the commit.
//
// PostgreSQL runs the statements of one message as a transaction, and commits it by itself. Above
// READ COMMITTED, a relay would fail whenever another had changed the same rows.
func (t *table) exec(ctx context.Context, text string, args ...any) (int64, error) {
	if t.dialect == PostgreSQL { // outside a transaction, lib/pq cannot send parameters through PgBouncer
		for _, arg := range args {
			text = strings.Replace(text, "?", postgresLiteral(arg), 1)
		}
		text, args = "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; "+postgresPlan+"; "+text, nil
	}
	return bounded(ctx, t, func(ctx context.Context) (int64, error) {
		conn, err := t.db.Conn(ctx)
		if err != nil {
			return 0, err
		}
		defer func() { _ = conn.Close() }()
		res, err := conn.ExecContext(ctx, t.statement(text), args...)
		if err == nil && t.dialect == MySQL { // the session may have autocommit off
			_, err = conn.ExecContext(ctx, "COMMIT")
		}
		if err != nil {
			return 0, err
		}
		return res.RowsAffected()
	})
}

// execEach runs a statement for each of the rows, whose ID and token follow args. It is for SQLite, where
// a statement needs no round trip, and a transaction cannot outlive its process.
func (t *table) execEach(ctx context.Context, text string, args []any, rows []ref) (int64, error) {
	return bounded(ctx, t, func(ctx context.Context) (changed int64, _ error) {
		conn, err := t.db.Conn(ctx)
		if err != nil {
			return 0, err
		}
		defer func() { _ = conn.Close() }()

		// Cancelling a transaction can close its connection, and with that a database in memory.
		tx, err := conn.BeginTx(context.WithoutCancel(ctx), nil)
		if err != nil {
			return 0, err
		}
		defer func() { _ = tx.Rollback() }() // does nothing after Commit

		statement, err := tx.PrepareContext(ctx, t.statement(text))
		if err != nil {
			return 0, err
		}
		defer func() { _ = statement.Close() }()

		for _, r := range rows {
			res, err := statement.ExecContext(ctx, append(slices.Clip(args), r.id, r.token)...)
			if err != nil {
				return 0, err
			}
			n, err := res.RowsAffected()
			if err != nil {
				return 0, err
			}
			changed += n
		}

		if err := tx.Commit(); err != nil {
			return 0, err
		}
		return changed, nil
	})
}

// postgresLiteral writes text, bytes or an integer without a character that needs quoting.
func postgresLiteral(arg any) string {
	switch arg.(type) {
	case string:
		return fmt.Sprintf("convert_from(decode('%x', 'hex'), 'UTF8')", arg)
	case []byte:
		return fmt.Sprintf("decode('%x', 'hex')", arg)
	}
	return fmt.Sprintf("%d", arg)
}

// query reads at READ COMMITTED, whatever the session's default. A lower level would relay rows
// that are rolled back later, and a higher one could block or abort the users' transactions.
func query[T any](ctx context.Context, t *table, text string, args []any, scan func(*sql.Rows) (T, error)) (T, error) {
	return bounded(ctx, t, func(ctx context.Context) (result T, _ error) {
		read := t.db.QueryContext
		if t.dialect != SQLite {
			tx, err := t.db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
			if err != nil {
				return result, err
			}
			defer func() { _ = tx.Commit() }() // a rollback would count as a failure in the server's statistics
			if t.dialect == PostgreSQL {
				if _, err := tx.ExecContext(ctx, postgresPlan); err != nil {
					return result, err
				}
			}
			read = tx.QueryContext
		}
		rows, err := read(ctx, t.statement(text), args...)
		if err != nil {
			return result, err
		}
		result, err = scan(rows)
		return result, cmp.Or(err, rows.Err(), rows.Close())
	})
}

// each returns a scan function that reads every row into the fields of a T.
func each[T any](fields func(*T) []any) func(*sql.Rows) ([]T, error) {
	return func(rows *sql.Rows) (all []T, _ error) {
		for rows.Next() {
			var one T
			if err := rows.Scan(fields(&one)...); err != nil {
				return nil, err
			}
			all = append(all, one)
		}
		return all, nil
	}
}

// number returns the result of a query for one integer, or 0 if there is none.
func (t *table) number(ctx context.Context, text string, args ...any) (int64, error) {
	found, err := query(ctx, t, text, args, each(func(n *sql.NullInt64) []any { return []any{n} }))
	if len(found) == 0 {
		return 0, err
	}
	return found[0].Int64, err
}
