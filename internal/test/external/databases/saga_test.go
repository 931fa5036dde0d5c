package databases

import (
	"database/sql"
	"errors"
	"os"
	"testing"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clatter-go/clatter/internal/test/external/databases/sagasuite"
)

func TestSQLOnceSettlesEveryOrderingOfDoAndUndo(t *testing.T) {
	dsn := os.Getenv("CLATTER_SQL")
	if dsn == "" {
		t.Skip("CLATTER_SQL names no database")
	}
	driver := "pgx"
	if !isPostgreSQL() {
		// With this setting an unchanged row counts as affected, which must not matter.
		cfg, err := mysql.ParseDSN(dsn)
		must(t, err)
		cfg.ClientFoundRows = true
		driver, dsn = "mysql", cfg.FormatDSN()
	}
	db, err := sql.Open(driver, dsn)
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	db.SetMaxIdleConns(4)
	for _, level := range []sql.IsolationLevel{sql.LevelReadUncommitted, sql.LevelReadCommitted, sql.LevelRepeatableRead, sql.LevelSerializable} {
		t.Run(level.String(), func(t *testing.T) {
			sagasuite.Run(t, sagasuite.Database{DB: db, Isolation: level, Retryable: func(err error) bool {
				if e, ok := errors.AsType[*pgconn.PgError](err); ok {
					return e.Code == "40001" && level >= sql.LevelRepeatableRead
				}
				// A deadlock, or with snapshot isolation a row that has changed.
				e, ok := errors.AsType[*mysql.MySQLError](err)
				return ok && (e.Number == 1213 || e.Number == 1020)
			}})
		})
	}
}
