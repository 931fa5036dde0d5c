package databases

import (
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clatter-go/clatter/consensus/lock"
)

// finish commits tx after a nil err, and rolls it back otherwise.
func finish(tx *sql.Tx, err error) error {
	if err != nil {
		return errors.Join(err, tx.Rollback())
	}
	return tx.Commit()
}

func isPostgreSQL() bool { return strings.HasPrefix(os.Getenv("CLATTER_SQL"), "postgres") }

func TestFirstUsesOfDifferentResourcesDoNotConflict(t *testing.T) {
	everyLevel(t, func(t *testing.T, begin func() *sql.Tx, db *sql.DB) {
		const rounds, together = 50, 8
		for round := range rounds {
			var all sync.WaitGroup
			errs := make([]error, together)
			use := func(tx *sql.Tx, i int) {
				errs[i] = finish(tx, lock.NewSQLFence(tx, table).Admit(t.Context(), fmt.Sprintf("order/%03d/%d", round, i), 1))
			}
			var txs [together]*sql.Tx
			for i := range txs {
				txs[i] = begin()
			}
			for i, tx := range txs {
				all.Go(func() { use(tx, i) })
			}
			all.Wait()
			for i, err := range errs {
				// At SERIALIZABLE, PostgreSQL tracks reads by index page and may abort any transaction.
				if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Code == "40001" && strings.HasSuffix(t.Name(), "/Serializable") {
					use(begin(), i)
				}
			}
			must(t, errors.Join(errs...))
		}
		var rows int
		must(t, db.QueryRow("SELECT COUNT(*) FROM "+table+" WHERE token = 1 AND uses = 1").Scan(&rows))
		if rows != rounds*together {
			t.Fatalf("%d resources were recorded, want %d", rows, rounds*together)
		}
	})
}

// On InnoDB the first read fixes the snapshot, so the fence must not read before it has its lock.
func TestAWaitingTransactionSeesTheWritesOfTheOneBefore(t *testing.T) {
	if isPostgreSQL() {
		t.Skip("PostgreSQL aborts the waiting transaction where its snapshot is stale")
	}
	everyLevel(t, func(t *testing.T, begin func() *sql.Tx, db *sql.DB) {
		for round := 1; round <= 2; round++ { // the first round creates the row
			first, second := begin(), begin()
			must(t, admit(first, lock.Token(2*round)))
			admitted := make(chan error, 1)
			go func() { admitted <- admit(second, lock.Token(2*round+1)) }()
			for waiting := 0; waiting == 0 && len(admitted) == 0; {
				var name string
				must(t, db.QueryRow("SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'").Scan(&name, &waiting))
			}
			exec(t, first, "INSERT INTO "+table+"_log VALUES (1, 1)")
			must(t, first.Commit())
			var rows int
			err := <-admitted
			if err == nil {
				err = second.QueryRow("SELECT COUNT(*) FROM " + table + "_log").Scan(&rows)
			}
			must(t, finish(second, err))
			if rows != round {
				t.Fatalf("the second transaction sees %d rows, want %d", rows, round)
			}
		}
	})
}

func TestARowMadeInAdvanceNeedsNoInsertPrivilege(t *testing.T) {
	if isPostgreSQL() {
		t.Skip("the fence never inserts into PostgreSQL when the row exists")
	}
	everyLevel(t, func(t *testing.T, _ func() *sql.Tx, db *sql.DB) {
		const user = "'clatter_fence_test'@'127.0.0.1'"
		exec(t, db, "INSERT INTO "+table+" VALUES ('stock', 0, 0)")
		exec(t, db, "CREATE USER "+user)
		defer exec(t, db, "DROP USER "+user)
		exec(t, db, "GRANT SELECT, UPDATE ON "+table+" TO "+user)
		config, err := mysql.ParseDSN(os.Getenv("CLATTER_SQL"))
		must(t, err)
		config.User, config.Passwd = "clatter_fence_test", ""
		limited, err := sql.Open("mysql", config.FormatDSN())
		must(t, err)
		defer func() { must(t, limited.Close()) }()
		use := func(resource string, token lock.Token) error {
			tx, err := limited.Begin()
			must(t, err)
			return finish(tx, lock.NewSQLFence(tx, table).Admit(t.Context(), resource, token))
		}
		must(t, use("stock", 5))
		if err := use("stock", 4); !errors.Is(err, lock.ErrStaleToken) {
			t.Fatalf("a smaller token: %v", err)
		}
		if err := use("other", 1); err == nil || !strings.Contains(err.Error(), "denied") {
			t.Fatalf("a resource without a row: %v", err)
		}
	})
}
