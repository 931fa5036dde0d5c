package databases

import (
	"database/sql"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/external/databases/outboxsuite"
	"github.com/clatter-go/clatter/node"
)

func TestOutboxCostDoesNotGrowWithTheBacklog(t *testing.T) {
	t.Parallel()
	m, source := meteredMariaDB, outboxSource{"mysql", os.Getenv("CLATTER_SQL")}
	if !onMariaDB() { // a server of its own, because the open transactions of other tests would add reads of dead rows
		d := pgDatabase{hosts: pgControl(t, "pg_start", pgName(), "-F -c autovacuum=off")[0], name: "app"}
		m, source = meteredPostgreSQL, outboxSource{"pgx", d.dsn("pgx", "app")}
	}
	m.Open = func(t *testing.T) (*node.Node, *sql.DB) {
		db := source.open(t)
		db.SetMaxOpenConns(1) // the counters are those of a session
		return outboxNode(t), db
	}
	outboxsuite.CheckCost(t, m)
}

// The pages show a scan that an index filters by itself, which counts no rows.
var meteredPostgreSQL = outboxsuite.Metered{
	Freeze:  []string{"ALTER TABLE %s SET (vacuum_truncate = off)"},
	Analyze: []string{"VACUUM ANALYZE %s"},
	Meters: []outboxsuite.Meter{
		{Unit: "rows", Limit: 10, Total: pgCounter(`SELECT seq_tup_read + (SELECT sum(idx_tup_read) FROM pg_stat_user_indexes WHERE relid = t.relid)
			FROM pg_stat_user_tables t`)},
		{Unit: "pages", Limit: 40, Total: pgCounter("SELECT heap_blks_read + heap_blks_hit + idx_blks_read + idx_blks_hit FROM pg_statio_user_tables")},
	},
}

func pgCounter(query string) func(*outboxsuite.Rig) int64 {
	return func(r *outboxsuite.Rig) (n int64) {
		r.Exec("SELECT pg_stat_force_next_flush()")
		require.NoError(r.T, r.DB.QueryRow(query+" WHERE relname = $1", r.Config.Table).Scan(&n))
		return n
	}
}

var meteredMariaDB = outboxsuite.Metered{
	Freeze:  []string{"ALTER TABLE %s STATS_AUTO_RECALC = 0"},
	Analyze: []string{"ANALYZE TABLE %s PERSISTENT FOR ALL"},
	Meters: []outboxsuite.Meter{{Unit: "rows", Limit: 10, Total: func(r *outboxsuite.Rig) (n int64) {
		// Rows_read lacks the entries that a condition on the index rejects.
		require.NoError(r.T, r.DB.QueryRow(`SELECT SUM(IF(variable_name = 'HANDLER_ICP_MATCH', -1, 1) * variable_value) DIV 1
			FROM information_schema.session_status WHERE variable_name IN ('ROWS_READ', 'HANDLER_ICP_ATTEMPTS', 'HANDLER_ICP_MATCH')`).Scan(&n))
		return n
	}}},
}
