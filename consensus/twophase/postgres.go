package twophase

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/wait"
)

var (
	// ErrDisabled reports a PostgreSQL server with the default max_prepared_transactions of 0.
	ErrDisabled = errors.New("prepared transactions are disabled: set max_prepared_transactions above 0 and restart PostgreSQL")

	// ErrNotPrepared reports that a function returned nil, but left no transaction that is or can be prepared.
	ErrNotPrepared = errors.New("PostgreSQL has no prepared transaction: the function ignored a failed statement")

	// ErrEndedEarly reports that the function given to [SQL.Prepare] committed or rolled back its
	// transaction, so its changes may have committed without the other branches. Do returns it
	// instead of [ErrAborted]. Do not repeat the transaction.
	ErrEndedEarly = errors.New("the function ended the database transaction itself (BeginTx, COMMIT or ROLLBACK), so its changes may have committed")
)

// PostgreSQL's error codes.
const (
	sqlStateFailedTransaction = "25P02"
	sqlStateDenied            = "42501"
	sqlStateBusy              = "55000" // another session is finishing the same branch
)

// SQL is a [Participant] for one PostgreSQL database. It is safe for concurrent use. A type that
// embeds a *SQL can be passed to [Open] in its place.
type SQL struct {
	db        *sql.DB
	finishing finishingPool
	probed    atomic.Pointer[string] // see identityQuery

	mu sync.Mutex
	// held keeps the connection of each prepared branch for its second phase. Otherwise a limited
	// pool could fill up with transactions that wait for the locks of that branch.
	held map[ID]heldBranch
}

type heldBranch struct {
	*branch
	conn *connection // nil if another pool finishes the branch
}

// Postgres returns a participant for the database of db, whose driver is pgx or lib/pq. The
// server needs max_prepared_transactions above 0. All nodes must connect as the same role, because only
// that role or a superuser can finish a branch.
//
// The elected recoverer keeps one connection of a pool that has no limit. If a limited pool is full,
// it briefly exceeds the limit, by at most 3.
func Postgres(db *sql.DB) *SQL { return PostgresPools(db, db) }

// PostgresPools is [Postgres] with a second pool, which only finishes and recovers branches. Both must
// connect to the same database as the same role. Use it behind a pooler such as PgBouncer, whose
// server connections can all be taken by statements that wait for a branch's locks: let finish
// bypass the pooler, or give it a pool of its own there.
func PostgresPools(work, finish *sql.DB) *SQL {
	return &SQL{db: work, finishing: finishingPool{db: finish}, held: map[ID]heldBranch{}}
}

func (p *SQL) self() *SQL { return p }

func (p *SQL) check() error {
	if p == nil || p.db == nil || p.finishing.db == nil {
		return fmt.Errorf("%w: the participant has no database; pass a *sql.DB to Postgres", consensus.ErrInvalid)
	}
	return nil
}

// Prepare begins a transaction, calls work in it, and prepares it as a branch of tx. The branch
// occupies one connection until [Coordinator.Do] returns.
//
// work must not end the transaction or call conn.BeginTx; [SQL.Branch] prevents both. Closing conn
// is harmless, and it is closed when work returns. For another isolation level, make SET TRANSACTION
// the first statement. A role that work sets lasts until its deferred triggers have run.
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
	// A failure of tx ends the branch's context only a moment later. That could interrupt PREPARE TRANSACTION, and
	// leave the branch with its locks to recovery.
	unlessFailed := func(ctx context.Context, conn *sql.Conn) error {
		if err := work(ctx, conn); err != nil {
			return err
		}
		return tx.preparing.Err()
	}
	return tx.prepare(ctx, part, func(ctx context.Context, b *branch) error { return p.prepare(ctx, b, unlessFailed) })
}

// hold takes over the connection of a prepared branch.
func (p *SQL) hold(ctx context.Context, c *connection, b *branch) {
	if p.finishing.db != p.db {
		c.release(ctx)
		c = nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.held[b.id] = heldBranch{b, c}
	b.release = func() {
		if h, _ := p.take(b.id); h.conn != nil {
			h.conn.release(ctx)
		}
	}
}

func (p *SQL) take(id ID) (heldBranch, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	h, ok := p.held[id]
	delete(p.held, id)
	return h, ok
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
	h, own := p.take(id)
	on := func(c *connection) error {
		found, err := finishOn(ctx, c, statement, id)
		if found && own {
			h.direct.Store(true)
		}
		return err
	}
	if h.conn != nil {
		stop := h.conn.watch(ctx)
		err := on(h.conn)
		stop()
		if err == nil {
			h.conn.release(ctx)
			return nil
		}
		h.conn.discard() // the server may have restarted, and another connection may work
	}
	return p.finishing.with(ctx, on)
}

// finishOn reports whether it was this call that finished the branch.
func finishOn(ctx context.Context, c *connection, statement string, id ID) (found bool, err error) {
	retry := wait.Backoff{First: time.Millisecond, Max: 100 * time.Millisecond}
	for {
		if err = c.exec(ctx, statement); err == nil {
			return true, nil
		}
		var owner sql.NullString
		switch failed := c.QueryRowContext(ctx, "SELECT owner "+preparedRow(id)).Scan(&owner); {
		case errors.Is(failed, sql.ErrNoRows):
			return false, nil
		case failed == nil && sqlState(err) == sqlStateDenied:
			return false, fmt.Errorf("only the role %s or a superuser can finish the branch: %w", display.Quote(owner.String), err)
		case failed != nil || sqlState(err) != sqlStateBusy || !retry.Sleep(ctx):
			return false, err
		}
	}
}

// Prepared lists the branches that any coordinator has prepared in this database. It omits other
// databases of the server, and prepared transactions that are not in the format of an [ID].
func (p *SQL) Prepared(ctx context.Context) (ids []ID, err error) {
	if err := p.check(); err != nil {
		return nil, err
	}
	began := time.Now()
	err = p.finishing.with(ctx, func(c *connection) (err error) {
		ids, err = listOn(ctx, c)
		return err
	})
	if err != nil && time.Since(began) > callLimit/2 { // this query waits for no lock
		p.finishing.dropIdle(ctx)
	}
	return ids, err
}

func listOn(ctx context.Context, c *connection) (ids []ID, err error) {
	rows, err := c.QueryContext(ctx, "SELECT gid FROM pg_catalog.pg_prepared_xacts WHERE database = pg_catalog.current_database()")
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
