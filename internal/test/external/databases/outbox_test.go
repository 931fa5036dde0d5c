package databases

import (
	"database/sql"
	"log/slog"
	"maps"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/external/databases/outboxsuite"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue/outbox"
)

// outboxSource is a way to connect to a database.
type outboxSource struct{ Driver, DSN string }

func (s outboxSource) open(t *testing.T) *sql.DB {
	db, err := sql.Open(s.Driver, s.DSN)
	require.NoError(t, err)
	db.SetMaxIdleConns(8)
	t.Cleanup(func() { _ = db.Close() }) // its server may be gone
	return db
}

func onMariaDB() bool { return strings.Contains(os.Getenv("CLATTER_SQL"), "@tcp(") }

// outboxSources connect as a role without special rights.
func outboxSources(t *testing.T) map[string]outboxSource {
	if dsn := os.Getenv("CLATTER_SQL"); onMariaDB() {
		user, admin := pgName(), outboxSource{"mysql", dsn}.open(t)
		exec(t, admin, "CREATE USER "+user)
		exec(t, admin, "GRANT CREATE, SELECT, INSERT, UPDATE, DELETE ON * TO "+user)
		dsn = user + dsn[strings.Index(dsn, "@tcp("):]
		return map[string]outboxSource{
			"mariadb":             {"mysql", dsn},
			"mariadb dirty reads": {"mysql", dsn + "?interpolateParams=true&tx_isolation='READ-UNCOMMITTED'"},
		}
	}
	direct, pooled := pgApp(t, "CLATTER_SQL"), pgApp(t, pgB).throughPgBouncer(t)
	return map[string]outboxSource{
		"pgx":           {"pgx", direct.dsn("pgx", "app")},
		"pq":            {"postgres", direct.dsn("postgres", "app") + " default_transaction_isolation=serializable"},
		"pgx pgbouncer": {"pgx", pooled.dsn("pgx", "app")},
		"pq pgbouncer":  {"postgres", pooled.dsn("postgres", "app")},
	}
}

// outboxNode starts a cluster of one node, or a client of the cluster at join.
func outboxNode(t *testing.T, join ...string) *node.Node {
	cfg := node.Config{Name: pgName(), Listen: "127.0.0.1:0", Expect: 1, Logger: slog.New(slog.DiscardHandler)}
	if len(join) > 0 {
		cfg.Join, cfg.Expect, cfg.NonVoter = join, 0, true
	}
	n, err := node.Start(t.Context(), cfg)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, n.Close()) })
	require.NoError(t, n.Ready(t.Context()))
	return n
}

func TestOutbox(t *testing.T) {
	t.Parallel()
	cases := maps.Clone(outboxsuite.Cases)
	cases["rows commit out of order"] = outboxOutOfOrder
	cases["nodes create the table together"] = outboxFirstUse
	for via, source := range outboxSources(t) {
		t.Run(via, func(t *testing.T) {
			t.Parallel()
			db := source.open(t)
			for name, test := range cases {
				t.Run(name, func(t *testing.T) { test(outboxsuite.New(t, outboxNode(t), db, outbox.Config{})) })
			}
		})
	}
}

// Open transactions before and after a batch must neither show in it nor delay it.
func outboxOutOfOrder(r *outboxsuite.Rig) {
	var want []string
	for _, keep := range []time.Duration{0, time.Hour} {
		r := outboxsuite.New(r.T, r.Node, r.DB, outbox.Config{Keep: keep})
		slow := r.Begin(r.Mail, "slow")
		for range 20 {
			r.Commit(r.Mail, "fast")
			want = append(want, "fast")
		}
		undone := r.Begin(r.Mail, "rolled back")
		r.Relay()
		r.Expect(want...)
		require.NoError(r.T, undone.Rollback())
		require.NoError(r.T, slow.Commit())
		want = append(want, "slow")
		r.Expect(want...)
	}
}

func outboxFirstUse(r *outboxsuite.Rig) {
	cfg := outbox.Config{Table: pgName()}
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			_, err := outbox.Open(r.T.Context(), r.Node, r.DB, "new", cfg)
			assert.NoError(r.T, err)
		})
	}
	all.Wait()
}

func TestOutboxWithPgxTransactionsAndATableFromAMigration(t *testing.T) {
	t.Parallel()
	ctx, d, schema := t.Context(), pgApp(t, "CLATTER_SQL"), pgName()
	pool, err := pgxpool.New(ctx, d.dsn("pgx", "app"))
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	n, db, admin, cfg := outboxNode(t), stdlib.OpenDBFromPool(pool), d.admin(t), outbox.Config{Table: schema + ".box"}
	exec(t, admin, "CREATE SCHEMA "+schema+"; GRANT USAGE ON SCHEMA "+schema+" TO app")
	_, err = outbox.Open(ctx, n, db, "shop", cfg)
	require.Regexp(t, "permission denied.*CREATE TABLE.*UNIQUE", err)

	create, err := outbox.Schema(outbox.PostgreSQL, cfg.Table)
	require.NoError(t, err)
	exec(t, admin, create+"; GRANT SELECT, INSERT, UPDATE, DELETE ON "+cfg.Table+" TO app")
	r := outboxsuite.New(t, n, db, cfg)
	r.Relay()
	tx, err := pool.Begin(ctx)
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(ctx) }()
	require.NoError(t, outbox.Submit(ctx, r.Box, outbox.Pgx(tx), r.Mail, "committed"))
	savepoint, err := tx.Begin(ctx)
	require.NoError(t, err)
	require.NoError(t, outbox.Submit(ctx, r.Box, outbox.Pgx(savepoint), r.Mail, "rolled back"))
	require.NoError(t, savepoint.Rollback(ctx))
	r.Expect()
	require.NoError(t, tx.Commit(ctx))
	r.Expect("committed")
}
