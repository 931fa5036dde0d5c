package twophase

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"reflect"
	"sync/atomic"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/wait"
)

var errLeftOpen = fmt.Errorf("%w: the function left Rows or a transaction open; close them, and use the context that it is given", consensus.ErrInvalid)

// connection is one that is checked out of the application's pool.
type connection struct {
	*sql.Conn
	raw     driver.Conn
	private *sql.DB // see lend
	broken  atomic.Bool
}

func connect(ctx context.Context, db *sql.DB) (*connection, error) {
	conn, err := db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	c := &connection{Conn: conn}
	return c, conn.Raw(func(raw any) error {
		c.raw, _ = raw.(driver.Conn)
		return nil
	})
}

// watch closes a connection of lib/pq that is still in use shortly after ctx has ended. That driver
// only asks the server to cancel, so it waits without limit for a silent one. Other drivers may not
// allow a Close during a call.
func (c *connection) watch(ctx context.Context) (stop func()) {
	if t := reflect.TypeOf(c.raw); t.Kind() != reflect.Pointer || t.Elem().PkgPath() != "github.com/lib/pq" {
		return func() {}
	}
	watching, cancel := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan struct{})
	prevent := context.AfterFunc(ctx, func() {
		defer close(done)
		if wait.Sleep(watching, overdue/2) {
			c.broken.Store(true)
			_ = c.raw.Close() // the interrupted call reports the failure
		}
	})
	return func() {
		cancel()
		if !prevent() {
			<-done
		}
	}
}

func (c *connection) exec(ctx context.Context, statement string) error {
	_, err := c.ExecContext(ctx, statement)
	return err
}

// setting returns "" for one that the session does not have.
func (c *connection) setting(ctx context.Context, name string) (value string, err error) {
	err = c.QueryRowContext(ctx, "SELECT "+settingSQL(name)).Scan(&value)
	return value, err
}

func settingSQL(name string) string {
	return "COALESCE(pg_catalog.current_setting('" + name + "', true), '')"
}

// lend calls work with a *sql.Conn from a private pool that has only this driver connection. Closing
// it cannot put an open transaction into the application's pool, and Raw still yields the driver's
// own type. It is closed when lend returns.
func (c *connection) lend(ctx context.Context, work func(context.Context, *sql.Conn) error) (err error) {
	c.private = sql.OpenDB(&oneConnector{conn: c.raw, err: sql.ErrConnDone})
	lent, err := c.private.Conn(ctx)
	if err != nil {
		return err
	}
	working, cancel := context.WithCancel(ctx)
	defer func() {
		cancel() // closes any Rows of that context, for which Close waits
		if errors.Is(bounded(ctx, lent.Close), errAbandoned) {
			err = also(err, errLeftOpen)
		}
		if c.private.Stats().Idle == 0 {
			c.discard()
		}
	}()
	return work(working, lent)
}

// release returns a connection that is outside a transaction to the pool.
func (c *connection) release(ctx context.Context) {
	if c.private != nil && !c.broken.Load() {
		// Closing a pool spares the connections that are checked out, so this one is never returned to it.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), overdue)
		defer cancel()
		if _, err := c.private.Conn(ctx); err != nil {
			c.broken.Store(true)
		}
	}
	if c.private != nil {
		_ = c.private.Close() // fails only for a broken connection
	}
	if c.broken.Load() {
		_ = c.Raw(func(any) error { return driver.ErrBadConn }) // makes database/sql close it
	}
	_ = c.Close()
}

// discard closes the connection, which rolls back a transaction that is not prepared.
func (c *connection) discard() {
	c.broken.Store(true)
	c.release(context.Background())
}

// oneConnector yields conn once, unless it is nil, and then fails with err.
type oneConnector struct {
	conn driver.Conn
	err  error
	used atomic.Bool
}

func (o *oneConnector) Connect(context.Context) (driver.Conn, error) { return o.Open("") }

func (o *oneConnector) Driver() driver.Driver { return o }

func (o *oneConnector) Open(string) (driver.Conn, error) {
	if o.conn == nil || o.used.Swap(true) {
		return nil, o.err
	}
	return o.conn, nil
}

// sqlState returns the code of an error that the server sent, or "".
func sqlState(err error) string {
	var coded interface{ SQLState() string }
	if errors.As(err, &coded) {
		return coded.SQLState()
	}
	return ""
}

// refused reports that the server rejected a statement. The excluded classes are failures of the
// connection, shutdowns and cancellations.
func refused(err error) bool {
	state := sqlState(err)
	return len(state) == 5 && state[:2] != "08" && state[:2] != "57"
}
