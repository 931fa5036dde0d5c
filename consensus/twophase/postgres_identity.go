package twophase

import (
	"context"
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/internal/display"
)

// origin identifies a PostgreSQL database at one moment. A physical copy of a server has the same
// system and database, so the other fields are needed to tell a copy from a successor.
type origin struct {
	system, database int64 // the system identifier and the database's OID
	timeline         int64 // grows at a failover; 0 on a standby
	started, now     int64 // Unix microseconds by the server's clock
}

const originFormat = "postgres %d %d %d %d %d"

func (o origin) String() string {
	return fmt.Sprintf(originFormat, o.system, o.database, o.timeline, o.started, o.now)
}

// succeeds returns nil if o can be the database that was seen earlier as was.
func (o origin) succeeds(was origin) error {
	switch {
	case o.system != was.system:
		return fmt.Errorf("%w (its system identifier is %d, not %d)", errMismatch, o.system, was.system)
	case o.database != was.database:
		return fmt.Errorf("%w (its OID is %d, not %d)", errMismatch, o.database, was.database)
	case o.timeline == 0:
		return fmt.Errorf("%w (it is a standby)", errMismatch)
	case o.timeline < was.timeline:
		return fmt.Errorf("%w (its timeline is %d, not %d)", errMismatch, o.timeline, was.timeline)
	case o.timeline == was.timeline && o.started != was.started && o.started <= was.now:
		// The two servers ran at the same time.
		return fmt.Errorf("%w (it is a copy of that server)", errMismatch)
	}
	return nil
}

// observation is what one session says about itself and a branch. It takes one query, because the
// connections of a pool may lead to different servers.
type observation struct {
	origin
	prepared bool
	marker   string
}

// Any role may call these functions.
const observeQuery = `SELECT
	(pg_catalog.pg_control_system()).system_identifier,
	(SELECT oid::int8 FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database()),
	CASE WHEN pg_catalog.pg_is_in_recovery() THEN 0
		ELSE ('x' || pg_catalog.left(pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn()), 8))::bit(32)::int8 END,
	(pg_catalog.date_part('epoch', pg_catalog.pg_postmaster_start_time()) * 1e6)::int8,
	(pg_catalog.date_part('epoch', pg_catalog.clock_timestamp()) * 1e6)::int8,
	EXISTS (SELECT 1 FROM pg_catalog.pg_prepared_xacts WHERE gid = $1),
	COALESCE(pg_catalog.current_setting('` + markerSetting + `', true), '')`

func observe(ctx context.Context, q querier, id ID) (o observation, err error) {
	err = q.QueryRowContext(ctx, observeQuery, string(id)).Scan(&o.system, &o.database, &o.timeline, &o.started, &o.now, &o.prepared, &o.marker)
	return o, err
}

// verify returns nil if the database is the one with that identity and no longer has the branch.
func (p *SQL) verify(ctx context.Context, id ID, identity string) error {
	var was origin
	if _, err := fmt.Sscanf(identity, originFormat, &was.system, &was.database, &was.timeline, &was.started, &was.now); err != nil {
		return fmt.Errorf("%w (it is PostgreSQL, not %s)", errMismatch, display.Quote(identity))
	}
	o, err := observe(ctx, p.db, id)
	if err != nil {
		return err
	}
	if err := o.succeeds(was); err != nil {
		return err
	}
	if o.prepared {
		return errors.New("the branch is still prepared")
	}
	return nil
}
