package twophase

import (
	"context"
	"database/sql"
	"fmt"
)

// markerSetting shows whether a session is still in the transaction that begin started. Its value is
// markerOpen and the ID during that transaction, markerCommitted and the ID after its commit, and
// an earlier value after its rollback. SET takes no snapshot, so SET TRANSACTION can follow it.
const (
	markerSetting   = "clatter.branch"
	markerOpen      = "open "
	markerCommitted = "committed "
)

// beforeBegin rolls back a transaction that another user of the pool left open, and notes the
// session's role. That takes a snapshot, so it has a transaction of its own. It is sent in one message
// with the branch's BEGIN, so a pooler keeps both in one session.
const beforeBegin = `BEGIN; ROLLBACK; BEGIN;
SELECT pg_catalog.set_config('clatter.finisher', pg_catalog.current_setting('role'), false); COMMIT; `

// beforePrepare returns to the role that the session had, because only the role that prepares a branch
// can finish it. Deferred triggers run first, under the role that the work chose. The vote waits for
// synchronous standbys even if the session's commits do not.
const beforePrepare = `SET CONSTRAINTS ALL IMMEDIATE;
SELECT pg_catalog.set_config('role', pg_catalog.current_setting('clatter.finisher'), false),
	CASE WHEN pg_catalog.current_setting('synchronous_commit') IN ('off', 'local') THEN pg_catalog.set_config('synchronous_commit', 'on', true) END; `

func (p *SQL) prepare(ctx context.Context, b *branch, work func(context.Context, *sql.Conn) error) (err error) {
	b.absent = true
	c, query, err := p.begin(ctx, b.id)
	if err != nil {
		return err
	}
	defer func() {
		if b.identity == "" {
			abandon(ctx, c, b)
		} else {
			p.hold(ctx, c, b)
		}
		if b.ended {
			err = also(ErrEndedEarly, err)
		}
	}()
	defer c.watch(ctx)()
	if err := c.lend(ctx, work); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return p.vote(ctx, c, b, query)
}

// vote prepares the transaction and sets b.identity. It checks the transaction first, because PREPARE
// TRANSACTION succeeds without a branch in a failed or ended one, and a pooler changes sessions after it.
func (p *SQL) vote(ctx context.Context, c *connection, b *branch, query string) error {
	var marker string
	o, err := p.observe(ctx, c, query+", pg_catalog.txid_current(), "+settingSQL(markerSetting), &marker)
	switch {
	case sqlState(err) == sqlStateFailedTransaction:
		return fmt.Errorf("%w: %w", ErrNotPrepared, err)
	case err != nil:
		return fmt.Errorf("check the transaction: %w", err)
	case marker != markerOpen+string(b.id):
		b.ended = true
		return ErrEndedEarly
	}
	b.sent = true
	err = c.exec(ctx, beforePrepare+"PREPARE TRANSACTION '"+string(b.id)+"'")
	b.absent = refused(err)
	if err == nil {
		b.identity = o.String()
	} else if slots, _ := c.setting(ctx, "max_prepared_transactions"); slots == "0" {
		return fmt.Errorf("%w: %w", ErrDisabled, err)
	}
	return err
}

// begin returns a connection in a new transaction, and the server's identity query. Like
// sql.DB.BeginTx, it skips stale connections.
func (p *SQL) begin(ctx context.Context, id ID) (*connection, string, error) {
	statements := beforeBegin + "BEGIN; SET " + markerSetting + " = '" + markerCommitted + string(id) +
		"'; SET LOCAL " + markerSetting + " = '" + markerOpen + string(id) + "'"
	for stale := p.db.Stats().Idle + 1; ; stale-- {
		c, err := checkOut(ctx, p.db, false)
		if err != nil {
			return nil, "", err
		}
		stop := c.watch(ctx)
		query, err := p.identityQuery(ctx, c)
		if err == nil {
			err = c.exec(ctx, statements)
		}
		stop()
		if err == nil {
			return c, query, nil
		}
		c.discard()
		if stale == 0 || ctx.Err() != nil || refused(err) {
			return nil, "", err
		}
	}
}

// abandon returns a connection to the pool if it is certainly outside a transaction, and closes it otherwise.
// It sets b.ended if the session shows that the work ended the transaction.
func abandon(ctx context.Context, c *connection, b *branch) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), grace)
	defer cancel()
	defer c.release(ctx)
	defer c.watch(ctx)()
	// Until PREPARE TRANSACTION is sent, only the work can have ended the transaction.
	if !b.sent {
		if marker, err := c.setting(ctx, markerSetting); err == nil {
			b.ended = b.ended || marker != markerOpen+string(b.id)
		} else if c.exec(ctx, "ROLLBACK; BEGIN") == nil { // BEGIN keeps a pooler in this session
			// A failed transaction answers no query, and may be one that the work began after a commit.
			marker, _ = c.setting(ctx, markerSetting)
			b.ended = b.ended || marker == markerCommitted+string(b.id)
		}
	}
	if c.exec(ctx, "ROLLBACK") != nil {
		c.broken.Store(true)
	}
}
