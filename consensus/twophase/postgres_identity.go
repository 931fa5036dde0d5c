package twophase

import (
	"context"
	"fmt"
)

// origin identifies a PostgreSQL database at one moment. A physical copy of a server has the same
// system and database, so the other fields are needed to tell a copy from a successor.
type origin struct {
	system, database int64 // the system identifier, or 0 if it is hidden, and the database's OID
	timeline         int64 // grows at a failover; 0 on a standby
	started, now     int64 // Unix microseconds by the server's clock
}

// succeeds returns nil if o can be the database that was seen earlier as was.
func (o origin) succeeds(was origin) error {
	switch {
	case o.system != was.system && o.system != 0 && was.system != 0:
		return fmt.Errorf("%w (its system identifier is %d, not %d)", errMismatch, o.system, was.system)
	case o.database != was.database:
		return fmt.Errorf("%w (its OID is %d, not %d)", errMismatch, o.database, was.database)
	case o.timeline == 0:
		return fmt.Errorf("%w (it is a standby)", errMismatch)
	case o.timeline < was.timeline && o.started != was.started:
		return fmt.Errorf("%w (its timeline is %d, not %d)", errMismatch, o.timeline, was.timeline)
	case o.timeline == was.timeline && o.started != was.started && o.started <= was.now:
		// The two servers ran at the same time.
		return fmt.Errorf("%w (it is a copy of that server)", errMismatch)
	}
	return nil
}

// observation is what one session says about its server and a branch. It takes one query, because the
// connections of a pool may lead to different servers.
type observation struct {
	origin
	xid         int64 // the branch's transaction ID
	position    int64 // the end of the write-ahead log; 0 if it is hidden
	synchronous bool  // the server waits for a standby
	replayed    int64 // where the server's last replay of the log ended; 0 if that is unknown
}

// The records of older releases have only the first five fields.
const identityFormat = "postgres %d %d %d %d %d %d %d %t"

func (o observation) String() string {
	return fmt.Sprintf(identityFormat, o.system, o.database, o.timeline, o.started, o.now, o.xid, o.position, o.synchronous)
}

func parseIdentity(identity string) (o observation, ok bool) {
	n, err := fmt.Sscanf(identity, identityFormat, &o.system, &o.database, &o.timeline, &o.started, &o.now, &o.xid, &o.position, &o.synchronous)
	return o, err == nil || n == 5
}

// source is an expression that hosted servers may refuse, with the functions that it calls.
type source struct{ expression, functions string }

func onPrimary(expression string) string {
	return "CASE WHEN pg_catalog.pg_is_in_recovery() THEN 0 ELSE " + expression + " END"
}

// optionalColumns are the system identifier, timeline, position and replay position. Each is read
// from its first source that works.
var optionalColumns = [][]source{
	{{"(pg_catalog.pg_control_system()).system_identifier", "pg_control_system"}, {"0", ""}},
	{
		{
			onPrimary("('x' || pg_catalog.left(pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn()), 8))::bit(32)::int8"),
			"pg_walfile_name,pg_current_wal_lsn",
		},
		// This one shows a promotion only after the next checkpoint.
		{onPrimary("(pg_catalog.pg_control_checkpoint()).timeline_id"), "pg_control_checkpoint"},
		{onPrimary("1"), ""},
	},
	{{onPrimary("(pg_catalog.pg_current_wal_insert_lsn() - '0/0'::pg_lsn)::int8"), "pg_current_wal_insert_lsn"}, {"0", ""}},
	{{"COALESCE((pg_catalog.pg_last_wal_replay_lsn() - '0/0'::pg_lsn)::int8, 0)", "pg_last_wal_replay_lsn"}, {"0", ""}},
}

const requiredColumns = `SELECT
	(SELECT oid::int8 FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database()),
	(pg_catalog.date_part('epoch', pg_catalog.pg_postmaster_start_time()) * 1e6)::int8,
	(pg_catalog.date_part('epoch', pg_catalog.clock_timestamp()) * 1e6)::int8,
	pg_catalog.current_setting('synchronous_standby_names') <> ''`

// works reports whether every role can use the source, since a branch may set any.
func (s source) works(ctx context.Context, c *connection) (public bool, err error) {
	if s.functions == "" {
		return true, nil
	}
	err = c.QueryRowContext(ctx, "SELECT "+s.expression+", pg_catalog.bool_and(pg_catalog.has_function_privilege('public', oid, 'execute')) "+
		"FROM pg_catalog.pg_proc WHERE proname = ANY ('{"+s.functions+"}')").Scan(new(int64), &public)
	if refused(err) && sqlState(err) != sqlStateFailedTransaction {
		return false, nil
	}
	return public, err
}

// identityQuery returns the start of the query for observe. The first call finds out what the server
// allows, so c must be outside a transaction.
func (p *SQL) identityQuery(ctx context.Context, c *connection) (string, error) {
	if query := p.probed.Load(); query != nil {
		return *query, nil
	}
	query := requiredColumns
	for _, sources := range optionalColumns {
		for _, s := range sources {
			if ok, err := s.works(ctx, c); err != nil {
				return "", err
			} else if ok {
				query += ", " + s.expression
				break
			}
		}
	}
	p.probed.Store(&query)
	return query, nil
}

// observe runs an identityQuery that has two more columns: a transaction ID and a text.
func (p *SQL) observe(ctx context.Context, c *connection, query string, text *string) (o observation, err error) {
	err = c.QueryRowContext(ctx, query).Scan(&o.database, &o.started, &o.now, &o.synchronous, &o.system, &o.timeline, &o.position, &o.replayed, &o.xid, text)
	if refused(err) && sqlState(err) != sqlStateFailedTransaction {
		p.probed.Store(nil) // a privilege may have been revoked
	}
	return o, err
}
