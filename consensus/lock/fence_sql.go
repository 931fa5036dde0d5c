package lock

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/sqltext"
)

// NewSQLFence returns a fence for what tx changes. The token is compared and kept in the same
// transaction as the changes, so that a stale holder changes nothing, whatever clocks do.
// Admit (or Run) comes first in the transaction, before it reads what it will change; after an
// error of it the transaction is to be rolled back.
//
// The table is made by whoever owns the schema; table is its name, with that of a schema in
// front if need be:
//
//	CREATE TABLE fences (
//		name  VARCHAR(768) NOT NULL PRIMARY KEY,
//		token BIGINT       NOT NULL,
//		uses  BIGINT       NOT NULL
//	)
//
// A name is written with %xx for whatever is not a-z, 0-9 or one of . _ / - so that it means
// the same to every dialect and collation. Rows are never deleted: without its row a resource
// admits every stale token.
//
// # Two transactions at once
//
// Admit changes the row of the resource, which locks it until its transaction has ended, so
// that two tokens never work beside each other. From READ COMMITTED on:
//
//   - A larger token waits for the transaction of the smaller one and is admitted after it.
//   - A smaller token waits, too. It is refused with [ErrStaleToken] if the larger one
//     commits, and admitted if that is rolled back.
//   - In place of either answer a database may end the one that has waited with an error of its
//     own, which means that the transaction is to be repeated as a whole: PostgreSQL from
//     REPEATABLE READ on (could not serialize), SQLite if the transaction had read before
//     (database is locked), and most at the very first use of a resource (duplicate key; on
//     MySQL and MariaDB a deadlock, and only if the transaction that made the row is rolled
//     back). A row made in advance, with token 0 and uses 0, avoids the last.
//
// Transactions for different resources do not conflict in the fence, except that PostgreSQL
// at SERIALIZABLE may end any transaction with a serialization failure.
//
// SQLite has one writer at a time: set a busy_timeout, or the second one fails at once.
func NewSQLFence(tx *sql.Tx, table string) Fence { return &sqlFence{tx, table} }

// sqlFence keeps its tokens beside the data, so that one transaction changes both or
// neither.
type sqlFence struct {
	tx    *sql.Tx
	table string
}

func (f *sqlFence) Run(ctx context.Context, resource string, t Token, fn func(context.Context) error) error {
	if err := checkRun(resource, t, fn); err != nil {
		return err
	}
	if err := f.Admit(ctx, resource, t); err != nil {
		return err
	}
	return fn(ctx)
}

// Admit refuses by an error that the caller rolls back for: without that, what the
// transaction did before would stay.
func (f *sqlFence) Admit(ctx context.Context, resource string, t Token) error {
	if err := checkFence(resource, t); err != nil {
		return err
	}
	if f.tx == nil || !sqltext.IsTableName(f.table) {
		return fmt.Errorf("fence %q: %w: a transaction and a table are needed, the table is %.64q", resource, consensus.ErrInvalid, f.table)
	}
	err := f.admit(ctx, resource, t)
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("%w: %w", context.Cause(ctx), err)
	}
	if err != nil && !errors.Is(err, ErrStaleToken) {
		return fmt.Errorf("fence %q in table %s, roll back: %w", resource, f.table, err)
	}
	return err
}

// advance stores a token unless the row has a larger one. Its arguments are the table, the token and the name.
const advance = `UPDATE %s SET token = %d, uses = uses + 1 WHERE name = '%s' AND token <= %[2]d`

// admit decides by the number of rows that one UPDATE has changed: that statement alone
// looks at the newest committed row at every isolation level, and locks it. What a SELECT
// sees may be old.
func (f *sqlFence) admit(ctx context.Context, resource string, t Token) error {
	name := sqltext.Escape(resource)
	// Only MySQL and MariaDB execute the text inside /*! */. There the first two statements
	// touch no row, so they take no lock and do not fix the transaction's snapshot.
	n, err := f.exec(ctx, advance+` /*! AND 1 = 0 */`, f.table, t, name)
	if err != nil || n > 0 {
		return err
	}
	mysql, err := f.query(ctx, `SELECT COUNT(*) /*! + 1 */ FROM %s WHERE 1 = 0`, f.table)
	if err != nil {
		return err
	}
	if mysql == 1 {
		return f.admitMySQL(ctx, resource, t)
	}
	for retried := false; ; retried = true {
		highest, err := f.query(ctx, `SELECT token FROM %s WHERE name = '%s'`, f.table, name)
		switch {
		case errors.Is(err, sql.ErrNoRows):
			_, err = f.exec(ctx, `INSERT INTO %s (name, token, uses) VALUES ('%s', %d, 1)`, f.table, name, t)
			return err
		case err != nil:
			return err
		case highest > int64(t):
			return stale(resource, t, Token(highest))
		case retried:
			return fmt.Errorf("fence %q: token %d after one that this transaction cannot see: %w", resource, t, ErrStaleToken)
		}
		// The row was made after the UPDATE, or this transaction sees an old one.
		if n, err := f.exec(ctx, advance, f.table, t, name); err != nil || n > 0 {
			return err
		}
	}
}

// admitMySQL creates or locks the row before it updates it. From REPEATABLE READ on, InnoDB
// answers an UPDATE of a missing row by locking the gap where the row would be, and two
// transactions that then insert into one gap deadlock, even for different names.
func (f *sqlFence) admitMySQL(ctx context.Context, resource string, t Token) error {
	name := sqltext.Escape(resource)
	_, denied := f.exec(ctx, `INSERT INTO %s (name, token, uses) VALUES ('%s', 0, 0) ON DUPLICATE KEY UPDATE uses = uses`, f.table, name)
	// An account that only uses rows made in advance needs no INSERT privilege. Any other
	// error may have ended the transaction.
	if denied != nil && !strings.Contains(denied.Error(), "INSERT command denied") {
		return denied
	}
	n, err := f.exec(ctx, advance, f.table, t, name)
	if err != nil || n > 0 {
		return err
	}
	highest, err := f.query(ctx, `SELECT token FROM %s WHERE name = '%s' FOR UPDATE`, f.table, name)
	if err != nil {
		return errors.Join(denied, err)
	}
	return stale(resource, t, Token(highest))
}

// query is like exec, for a statement that returns one number.
func (f *sqlFence) query(ctx context.Context, statement string, args ...any) (n int64, err error) {
	err = f.tx.QueryRowContext(ctx, fmt.Sprintf(statement, args...)).Scan(&n)
	return n, err
}

// exec runs a statement made of numbers and checked names: parameters are written
// differently for each database.
func (f *sqlFence) exec(ctx context.Context, statement string, args ...any) (rows int64, err error) {
	res, err := f.tx.ExecContext(ctx, fmt.Sprintf(statement, args...))
	if err != nil {
		return 0, err
	}
	return res.RowsAffected()
}
