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
	ErrNotPrepared = errors.New("PostgreSQL has no prepared transaction: the function ignored a failed statement")

	// ErrEndedEarly reports that the function given to [SQL.Prepare] committed or rolled back its
	// transaction, so its changes may have committed without the other branches. Do returns it
	// instead of [ErrAborted]. Do not repeat the transaction.
	ErrEndedEarly = errors.New("the function ended the database transaction itself (BeginTx, COMMIT or ROLLBACK), so its changes may have committed")
)

// markerSetting shows whether a session is still in the transaction that begin started. Its value is
// markerOpen and the ID during that transaction, markerCommitted and the ID after its commit, and
// an earlier value after its rollback. SET takes no snapshot, so SET TRANSACTION can follow it.
const (
	markerSetting   = "clatter.branch"
	markerOpen      = "open "
	markerCommitted = "committed "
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
	held map[ID]heldBranch
}

type heldBranch struct {
	*branch
	conn *sql.Conn
}

// Postgres returns a participant for the database of db, which may use any PostgreSQL driver. The
// server needs max_prepared_transactions above 0. All nodes must connect as the same role, because only
// that role or a superuser can finish a branch.
func Postgres(db *sql.DB) *SQL { return &SQL{db: db, held: map[ID]heldBranch{}} }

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
// Errors are those of [Tx.Prepare], [ErrDisabled], [ErrNotPrepared] and [ErrEndedEarly].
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

func (p *SQL) prepare(ctx context.Context, b *branch, work func(context.Context, *sql.Conn) error) (err error) {
	b.absent = true
	conn, err := p.begin(ctx, b.id)
	if err != nil {
		return err
	}
	held := false
	defer func() {
		if !held {
			abandon(ctx, conn, b)
		}
		if b.ended {
			err = also(ErrEndedEarly, err)
		}
	}()
	if err := runWork(ctx, conn, work); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	b.absent, b.sent = false, true
	// The first statement makes the marker's value outlast the transaction, which saves a round trip.
	const keepMarker = "SELECT pg_catalog.set_config('" + markerSetting + "', pg_catalog.current_setting('" + markerSetting + "'), false); "
	if _, err := conn.ExecContext(ctx, keepMarker+"PREPARE TRANSACTION '"+string(b.id)+"'"); err != nil {
		return whyNotPrepared(ctx, conn, b, err)
	}
	// PREPARE TRANSACTION can report success without a branch. The commit could not tell that from a
	// branch that is already committed.
	o, err := observe(ctx, conn, b.id)
	switch {
	case err != nil:
		return fmt.Errorf("confirm the branch: %w", err)
	case o.marker != markerOpen+string(b.id):
		b.ended = true
		return ErrEndedEarly
	case !o.prepared:
		b.absent = true
		return ErrNotPrepared
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	held, p.held[b.id], b.identity = true, heldBranch{b, conn}, o.String()
	b.release = func() {
		if h, ok := p.take(b.id); ok {
			_ = h.conn.Close() // only returns it to the pool
		}
	}
	return nil
}

// whyNotPrepared explains the error of PREPARE TRANSACTION.
func whyNotPrepared(ctx context.Context, conn *sql.Conn, b *branch, err error) error {
	slots, failed := show(ctx, conn, "max_prepared_transactions")
	if failed == nil && slots == "0" {
		b.absent = true
		return fmt.Errorf("%w: %w", ErrDisabled, err)
	}
	if failed != nil {
		// A session that accepts nothing but ROLLBACK is in a failed transaction.
		if _, failed := conn.ExecContext(ctx, "ROLLBACK"); failed == nil {
			return fmt.Errorf("%w: %w", ErrNotPrepared, err)
		}
	}
	return err
}

func show(ctx context.Context, conn *sql.Conn, setting string) (value string, err error) {
	err = conn.QueryRowContext(ctx, "SHOW "+setting).Scan(&value)
	return value, err
}

// runWork cancels the context of work when it returns. That closes any Rows that it left open,
// which would block the connection.
func runWork(ctx context.Context, conn *sql.Conn, work func(context.Context, *sql.Conn) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return work(ctx, conn)
}

// begin returns a connection in a new transaction. Like sql.DB.BeginTx, it skips stale connections.
func (p *SQL) begin(ctx context.Context, id ID) (*sql.Conn, error) {
	statements := "BEGIN; SET " + markerSetting + " = '" + markerCommitted + string(id) + "'; SET LOCAL " + markerSetting + " = '" + markerOpen + string(id) + "'"
	for attempt := 1; ; attempt++ {
		conn, err := p.db.Conn(ctx)
		if err != nil {
			return nil, err
		}
		if _, err = conn.ExecContext(ctx, statements); err == nil {
			return conn, nil
		}
		discard(conn)
		if attempt == 3 || !errors.Is(err, driver.ErrBadConn) {
			return nil, err
		}
	}
}

// abandon returns a connection to the pool if it is certainly outside a transaction, and closes it otherwise.
// It sets b.ended if the session shows that the work ended the transaction.
func abandon(ctx context.Context, conn *sql.Conn, b *branch) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), grace)
	defer cancel()
	// Until PREPARE TRANSACTION is sent, only the work can have ended the transaction.
	if marker, err := show(ctx, conn, markerSetting); err == nil && !b.sent && marker != markerOpen+string(b.id) {
		b.ended = true
	}
	if _, err := conn.ExecContext(ctx, "ROLLBACK"); err != nil {
		discard(conn)
		return
	}
	// A failed transaction answers no SHOW, and may be one that the work began after a commit.
	if marker, err := show(ctx, conn, markerSetting); err == nil && marker == markerCommitted+string(b.id) {
		b.ended = true
	}
	_ = conn.Close() // only returns it to the pool
}

// discard closes a connection for good. database/sql does that when Raw returns ErrBadConn.
func discard(conn *sql.Conn) {
	_ = conn.Raw(func(any) error { return driver.ErrBadConn })
}

func (p *SQL) take(id ID) (heldBranch, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	h, ok := p.held[id]
	delete(p.held, id)
	return h, ok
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
	if h, ok := p.take(id); ok {
		if finishOn(ctx, h.conn, statement, id) == nil {
			h.direct.Store(true)
			_ = h.conn.Close() // only returns it to the pool
			return nil
		}
		discard(h.conn) // the server may have restarted, and another connection may work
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
