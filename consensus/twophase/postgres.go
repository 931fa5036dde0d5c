package twophase

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
)

var (
	// ErrDisabled reports a PostgreSQL server with the default max_prepared_transactions of 0.
	ErrDisabled = errors.New("prepared transactions are disabled: set max_prepared_transactions above 0 and restart PostgreSQL")

	// ErrNotPrepared reports that PostgreSQL accepted PREPARE TRANSACTION but has no such branch.
	ErrNotPrepared = errors.New("PostgreSQL has no prepared transaction: the function ignored a failed statement or ended the transaction itself")
)

// sqlStateBusy is PostgreSQL's answer while another session is finishing the same branch.
const sqlStateBusy = "55000"

// SQL is a [Participant] for one PostgreSQL database. It is safe for concurrent use. A type that
// embeds a *SQL can be passed to [Open] in its place.
type SQL struct {
	db *sql.DB

	mu sync.Mutex
	// held keeps the connection of each prepared branch for its second phase. Otherwise a limited
	// pool could fill up with transactions that wait for the locks of that branch.
	held map[ID]*sql.Conn
}

// Postgres returns a participant for the database of db, which may use any PostgreSQL driver. The
// server needs max_prepared_transactions above 0. All nodes must connect as the same role, because only
// that role or a superuser can finish a branch.
func Postgres(db *sql.DB) *SQL { return &SQL{db: db, held: map[ID]*sql.Conn{}} }

func (p *SQL) self() *SQL { return p }

func (p *SQL) check() error {
	if p == nil || p.db == nil {
		return fmt.Errorf("%w: the participant has no database; pass a *sql.DB to Postgres", consensus.ErrInvalid)
	}
	return nil
}

// Prepare begins a transaction, calls work in it, and prepares it as a branch of tx. The branch
// occupies one connection until [Coordinator.Do] returns.
//
// work must not end the transaction, call conn.BeginTx, or keep conn. For another isolation level,
// make SET TRANSACTION its first statement.
//
// Errors are those of [Tx.Prepare], [ErrDisabled] and [ErrNotPrepared].
func (p *SQL) Prepare(ctx context.Context, tx *Tx, work func(ctx context.Context, conn *sql.Conn) error) error {
	if tx == nil || tx.c == nil {
		return fmt.Errorf("prepare: %w", errNoTx)
	}
	part, known := tx.c.bySQL[p]
	switch {
	case !known:
		return tx.fail(fmt.Errorf("prepare: %w: this *SQL was not passed to Open", ErrUnknownParticipant))
	case work == nil:
		return tx.Prepare(ctx, part, nil)
	}
	return tx.prepare(ctx, part, func(ctx context.Context, b *branch) error { return p.prepare(ctx, b, work) })
}

func (p *SQL) prepare(ctx context.Context, b *branch, work func(context.Context, *sql.Conn) error) error {
	b.absent = true
	conn, err := p.begin(ctx)
	if err != nil {
		return err
	}
	prepared := false
	defer func() {
		if !prepared {
			abandon(ctx, conn)
		}
	}()
	if err := runWork(ctx, conn, work); err != nil {
		return err
	}
	b.absent = false
	if _, err := conn.ExecContext(ctx, "PREPARE TRANSACTION '"+string(b.id)+"'"); err != nil {
		var slots string
		if conn.QueryRowContext(ctx, "SHOW max_prepared_transactions").Scan(&slots) == nil && slots == "0" {
			b.absent = true
			return fmt.Errorf("%w: %w", ErrDisabled, err)
		}
		return err
	}
	// After a failed statement, PREPARE TRANSACTION rolls back and reports success. The commit could
	// not tell that from a branch that is already committed.
	if prepared, err = isPrepared(ctx, conn, b.id); err != nil {
		return fmt.Errorf("confirm the branch: %w", err)
	}
	if !prepared {
		b.absent = true
		return ErrNotPrepared
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.held[b.id] = conn
	b.release = func() {
		if conn := p.take(b.id); conn != nil {
			_ = conn.Close() // only returns it to the pool
		}
	}
	return nil
}

// runWork cancels the context of work when it returns. That closes any Rows that it left open,
// which would block the connection.
func runWork(ctx context.Context, conn *sql.Conn, work func(context.Context, *sql.Conn) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return work(ctx, conn)
}

// begin returns a connection in a new transaction. Like sql.DB.BeginTx, it skips stale connections.
func (p *SQL) begin(ctx context.Context) (*sql.Conn, error) {
	for attempt := 1; ; attempt++ {
		conn, err := p.db.Conn(ctx)
		if err != nil {
			return nil, err
		}
		if _, err = conn.ExecContext(ctx, "BEGIN"); err == nil {
			return conn, nil
		}
		discard(conn)
		if attempt == 3 || !errors.Is(err, driver.ErrBadConn) {
			return nil, err
		}
	}
}

// abandon returns a connection to the pool if it is certainly outside a transaction, and closes it otherwise.
func abandon(ctx context.Context, conn *sql.Conn) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), grace)
	defer cancel()
	if _, err := conn.ExecContext(ctx, "ROLLBACK"); err != nil {
		discard(conn)
		return
	}
	_ = conn.Close() // only returns it to the pool
}

// discard closes a connection for good. database/sql does that when Raw returns ErrBadConn.
func discard(conn *sql.Conn) {
	_ = conn.Raw(func(any) error { return driver.ErrBadConn })
}

func (p *SQL) take(id ID) *sql.Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	conn := p.held[id]
	delete(p.held, id)
	return conn
}

// querier is a *sql.DB or a *sql.Conn.
type querier interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

func isPrepared(ctx context.Context, q querier, id ID) (prepared bool, err error) {
	err = q.QueryRowContext(ctx, "SELECT EXISTS (SELECT 1 FROM pg_catalog.pg_prepared_xacts WHERE gid = $1)", string(id)).Scan(&prepared)
	return prepared && err == nil, err
}

// Commit commits a prepared branch, and returns nil if there is none with that ID. Text that is not
// in the format of an [ID] is [consensus.ErrInvalid].
func (p *SQL) Commit(ctx context.Context, id ID) error { return p.finish(ctx, "COMMIT PREPARED", id) }

// Rollback rolls a prepared branch back. Its results are those of [SQL.Commit].
func (p *SQL) Rollback(ctx context.Context, id ID) error {
	return p.finish(ctx, "ROLLBACK PREPARED", id)
}

func (p *SQL) finish(ctx context.Context, command string, id ID) error {
	if err := p.check(); err != nil {
		return err
	}
	// These commands take no parameters, so the ID has to be a literal.
	if _, ok := id.parse(); !ok {
		return fmt.Errorf("%s: %w: %s is not a branch ID", command, consensus.ErrInvalid, display.Quote(string(id)))
	}
	statement := command + " '" + string(id) + "'"
	if conn := p.take(id); conn != nil {
		if finishOn(ctx, conn, statement, id) == nil {
			_ = conn.Close() // only returns it to the pool
			return nil
		}
		discard(conn) // the server may have restarted, and another connection may work
	}
	return finishOn(ctx, p.db, statement, id)
}

func finishOn(ctx context.Context, q querier, statement string, id ID) error {
	for wait := time.Millisecond; ; wait = min(2*wait, 100*time.Millisecond) {
		_, err := q.ExecContext(ctx, statement)
		if err == nil {
			return nil
		}
		// Asking the server works with every driver, and also after a lost answer.
		if prepared, failed := isPrepared(ctx, q, id); failed != nil {
			return err
		} else if !prepared {
			return nil
		}
		var coded interface{ SQLState() string }
		if !errors.As(err, &coded) || coded.SQLState() != sqlStateBusy || !sleep(ctx, wait) {
			return err
		}
	}
}

// Prepared lists the branches that any coordinator has prepared in this database. It omits other
// databases of the server, and prepared transactions that are not in the format of an [ID].
func (p *SQL) Prepared(ctx context.Context) (ids []ID, err error) {
	if err := p.check(); err != nil {
		return nil, err
	}
	rows, err := p.db.QueryContext(ctx, "SELECT gid FROM pg_catalog.pg_prepared_xacts WHERE database = pg_catalog.current_database()")
	if err != nil {
		return nil, err
	}
	defer func() { err = also(err, rows.Close()) }()
	for rows.Next() {
		var id ID
		if err := rows.Scan(&id); err != nil {
			return nil, err
		}
		if _, ok := id.parse(); ok {
			ids = append(ids, id)
		}
	}
	return ids, rows.Err()
}
