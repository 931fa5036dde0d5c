package twophase

import (
	"context"
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
)

// nextXID is above every transaction ID that has completed.
const nextXID = "pg_catalog.txid_snapshot_xmax(pg_catalog.txid_current_snapshot())"

// The states of a branch's database transaction: those of txid_status, and three more.
const (
	xactCommitted = "committed"
	xactAborted   = "aborted"
	xactPrepared  = "prepared"
	xactUnused    = "unused"    // the server has not reached its ID
	xactForgotten = "forgotten" // too old for the commit log
)

// heuristicError says why a branch did not end as decided. It Is ErrHeuristic.
type heuristicError string

func (e heuristicError) Error() string { return ErrHeuristic.Error() + ": " + string(e) }

func (heuristicError) Unwrap() error { return ErrHeuristic }

// preparedRow selects a branch. IDs are literals, because lib/pq sends a statement with parameters in
// two steps, between which a pooler can change sessions. The ID must have passed parse.
func preparedRow(id ID) string {
	return "FROM pg_catalog.pg_prepared_xacts WHERE gid = '" + string(id) + "'"
}

// ask observes the server. columns are a transaction ID and a text.
func (p *SQL) ask(ctx context.Context, c *connection, columns string) (o observation, text string, err error) {
	query, err := p.identityQuery(ctx, c)
	if err == nil {
		o, err = p.observe(ctx, c, query+", "+columns, &text)
	}
	return o, text, err
}

// identify returns the identity of a branch that the application has prepared by itself. It fails
// unless this participant can finish the branch.
func (p *SQL) identify(ctx context.Context, id ID) (string, error) {
	// The view has 32 bits of the transaction ID. The full one is the nearest to the next ID.
	columns := "COALESCE((SELECT " + nextXID + " + (transaction::text::int8 - " + nextXID + ")::bit(32)::int4 " + preparedRow(id) +
		" AND database = pg_catalog.current_database()), 0), COALESCE((SELECT owner::text " + preparedRow(id) +
		" AND owner <> current_user AND pg_catalog.current_setting('is_superuser') = 'off'), '')"
	var o observation
	var owner string
	err := p.finishing.with(ctx, func(c *connection) (err error) {
		o, owner, err = p.ask(ctx, c, columns)
		return err
	})
	switch {
	case err != nil:
		return "", err
	case o.xid == 0:
		return "", ErrNotPrepared
	case owner != "":
		return "", fmt.Errorf("%w: only the role %s can finish the branch; reset the role before PREPARE TRANSACTION",
			consensus.ErrInvalid, display.Quote(owner))
	}
	return o.String(), nil
}

// verify returns nil if the database is the one that prepared a branch, and the branch has ended as decided.
func (p *SQL) verify(ctx context.Context, e ending) error {
	was, ok := parseIdentity(e.identity)
	if _, valid := e.id.parse(); !ok || !valid {
		return fmt.Errorf("%w (it is PostgreSQL, not %s)", errMismatch, display.Quote(e.identity))
	}
	columns := fmt.Sprintf("0, CASE WHEN EXISTS (SELECT 1 %s) THEN '%s' WHEN %d >= %s THEN '%s' ELSE COALESCE(pg_catalog.txid_status(%[3]d), '%[6]s') END",
		preparedRow(e.id), xactPrepared, was.xid, nextXID, xactUnused, xactForgotten)
	var now observation
	var state string
	err := p.finishing.with(ctx, func(c *connection) (err error) {
		if now, state, err = p.ask(ctx, c, columns); err != nil {
			return err
		}
		return now.succeeds(was.origin)
	})
	if err != nil {
		return err
	}
	return e.judge(was, now, state)
}

// judge compares the decision with the state of the branch's transaction ID on a successor of its server.
func (e ending) judge(was, now observation, state string) error {
	// A promoted standby that never received the branch gives its ID to another transaction.
	promoted := now.timeline != was.timeline && now.started != was.started && !e.found
	missed := promoted && now.replayed != 0 && now.replayed < was.position
	// The replay position is that of the promotion only until the next restart or failover.
	received := was.position != 0 && now.replayed != 0 && now.timeline == was.timeline+1 && now.started <= was.now
	certain := !promoted || (!missed && (received || was.synchronous))
	switch {
	case state == xactPrepared:
		return errors.New("the branch is still prepared")
	case was.xid == 0: // the record of an older release
		return nil
	case !e.commit && certain && state == xactCommitted:
		return heuristicError("it was committed in the database, although the transaction aborted")
	case !e.commit, certain && state == xactCommitted:
		return nil
	case missed, state == xactUnused && now.started != was.started:
		return heuristicError("it was lost in a failover or restore of the database")
	case state == xactAborted:
		return heuristicError("it was rolled back in the database")
	case !certain, state == xactForgotten:
		return heuristicError("it is gone, and the database cannot tell whether it committed")
	}
	return errors.New("the branch has not ended yet")
}
