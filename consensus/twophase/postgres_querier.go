package twophase

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/clatter-go/clatter/consensus"
)

// Querier runs the statements of a branch. It has the methods that *sql.DB, *sql.Conn and *sql.Tx
// share, so it fits code that takes any of them, such as that of sqlc.
type Querier interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
	PrepareContext(ctx context.Context, query string) (*sql.Stmt, error)
}

// Branch is [SQL.Prepare] with a handle that cannot end the transaction. A statement that would, such
// as COMMIT, is not sent: it fails with [consensus.ErrInvalid] and aborts tx. Savepoints are allowed.
//
// The calls of q and their Rows end with the branch, whatever context they were given.
func (p *SQL) Branch(ctx context.Context, tx *Tx, work func(ctx context.Context, q Querier) error) error {
	if work == nil {
		return p.Prepare(ctx, tx, nil)
	}
	return p.Prepare(ctx, tx, func(ctx context.Context, conn *sql.Conn) error {
		return work(ctx, guarded{branch: ctx, tx: tx, conn: conn})
	})
}

type guarded struct {
	branch context.Context // ends when the work returns
	tx     *Tx
	conn   *sql.Conn
}

// admit checks a statement, and returns a context that also ends with the branch.
func (g guarded) admit(ctx context.Context, query string) (context.Context, error) {
	if command := endingCommand(query); command != "" {
		return ctx, g.tx.fail(fmt.Errorf("%w: a branch cannot run %s; return nil to commit, or an error to roll back", consensus.ErrInvalid, command))
	}
	if ctx.Done() == g.branch.Done() {
		return ctx, nil
	}
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(g.branch, cancel)
	return ctx, nil
}

func (g guarded) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	ctx, err := g.admit(ctx, query)
	if err != nil {
		return nil, err
	}
	return g.conn.ExecContext(ctx, query, args...)
}

func (g guarded) QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	ctx, err := g.admit(ctx, query)
	if err != nil {
		return nil, err
	}
	return g.conn.QueryContext(ctx, query, args...)
}

func (g guarded) QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row {
	ctx, err := g.admit(ctx, query)
	if err != nil {
		// Only database/sql can put an error into a Row.
		failing := sql.OpenDB(&oneConnector{err: err})
		defer func() { _ = failing.Close() }()
		return failing.QueryRowContext(context.WithoutCancel(ctx), "")
	}
	return g.conn.QueryRowContext(ctx, query, args...)
}

func (g guarded) PrepareContext(ctx context.Context, query string) (*sql.Stmt, error) {
	ctx, err := g.admit(ctx, query)
	if err != nil {
		return nil, err
	}
	return g.conn.PrepareContext(ctx, query)
}
