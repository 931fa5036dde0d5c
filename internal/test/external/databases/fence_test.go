// Package databases tries lock.NewSQLFence on a database server, at every isolation level.
// It is outside the main module, so that nobody else needs the drivers:
//
//	CLATTER_SQL='postgres://me@127.0.0.1/scratch' go test .
//	CLATTER_SQL='me:secret@tcp(127.0.0.1:3306)/scratch' go test .
package databases

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/clatter-go/clatter/consensus/lock"
)

const table = "clatter_fence_test"

// everyLevel runs fn with an empty table for each isolation level.
func everyLevel(t *testing.T, fn func(t *testing.T, begin func() *sql.Tx, db *sql.DB)) {
	dsn := os.Getenv("CLATTER_SQL")
	driver := "mysql"
	if strings.HasPrefix(dsn, "postgres") {
		driver = "pgx"
	}
	if dsn == "" {
		t.Skip("CLATTER_SQL names no database")
	}
	db, err := sql.Open(driver, dsn)
	must(t, err)
	t.Cleanup(func() { db.Close() })
	db.SetMaxIdleConns(16) // PostgreSQL starts a process for each connection
	for _, level := range []sql.IsolationLevel{sql.LevelReadUncommitted, sql.LevelReadCommitted, sql.LevelRepeatableRead, sql.LevelSerializable} {
		t.Run(level.String(), func(t *testing.T) {
			exec(t, db, "DROP TABLE IF EXISTS "+table)
			exec(t, db, "DROP TABLE IF EXISTS "+table+"_log")
			exec(t, db, "CREATE TABLE "+table+" (name VARCHAR(768) NOT NULL PRIMARY KEY, token BIGINT NOT NULL, uses BIGINT NOT NULL)")
			exec(t, db, "CREATE TABLE "+table+"_log (place BIGINT NOT NULL, token BIGINT NOT NULL)")
			fn(t, func() *sql.Tx {
				tx, err := db.BeginTx(t.Context(), &sql.TxOptions{Isolation: level})
				must(t, err)
				return tx
			}, db)
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func exec(t *testing.T, q interface {
	ExecContext(context.Context, string, ...any) (sql.Result, error)
}, statement string) {
	t.Helper()
	_, err := q.ExecContext(t.Context(), statement)
	must(t, err)
}

func admit(tx *sql.Tx, token lock.Token) error {
	return lock.NewSQLFence(tx, table).Admit(context.Background(), "Stock 7", token)
}

func TestOneTransactionAdmitsWhatEveryFenceAdmits(t *testing.T) {
	everyLevel(t, func(t *testing.T, begin func() *sql.Tx, _ *sql.DB) {
		tx := begin()
		defer tx.Rollback()
		for _, token := range []lock.Token{5, 5, 7, 1<<63 - 1} {
			must(t, admit(tx, token))
		}
		if err := admit(tx, 7); !errors.Is(err, lock.ErrStaleToken) {
			t.Fatalf("a smaller token: %v", err)
		}
	})
}

// What a transaction has read before is old at some levels, and must not decide.
func TestWhoWasOvertakenIsRefusedWhateverItSees(t *testing.T) {
	everyLevel(t, func(t *testing.T, begin func() *sql.Tx, _ *sql.DB) {
		for token := lock.Token(1); token < 10; token += 2 { // in the first round there is no row yet
			old, next := begin(), begin()
			var n int
			must(t, old.QueryRow("SELECT COUNT(*) FROM "+table+"_log").Scan(&n))
			must(t, admit(next, token+1))
			must(t, next.Commit())
			if admit(old, token) == nil {
				t.Fatalf("token %d was admitted after %d", token, token+1)
			}
			must(t, old.Rollback())
		}
	})
}

// Seen to fail on MariaDB at REPEATABLE READ when the SELECT of admit decides.
func TestNoScheduleCommitsASmallerTokenAfterALargerOne(t *testing.T) {
	everyLevel(t, func(t *testing.T, begin func() *sql.Tx, db *sql.DB) {
		var all sync.WaitGroup
		for w := range uint64(12) {
			all.Go(func() {
				r := rand.New(rand.NewPCG(w, 1))
				for i := range 150 {
					tx, token := begin(), lock.Token(1+i+r.IntN(20))
					err := admit(tx, token)
					if err == nil {
						// By key: on InnoDB a scan would queue behind the waiters for this row, and deadlock.
						_, err = tx.Exec(fmt.Sprintf("INSERT INTO %s_log SELECT uses, %d FROM %[1]s WHERE name = '%%53tock%%207'", table, token))
					}
					if err != nil {
						_ = tx.Rollback() // refused, or to be repeated
						continue
					}
					_ = tx.Commit() // the log tells whether it has
				}
			})
		}
		all.Wait()
		rows, err := db.Query("SELECT place, token FROM " + table + "_log ORDER BY place")
		must(t, err)
		defer rows.Close()
		count, last := 0, 0
		for rows.Next() {
			var place, token int
			must(t, rows.Scan(&place, &token))
			if count++; place != count || token < last {
				t.Fatalf("place %d has token %d, after place %d with token %d", place, token, count-1, last)
			}
			last = token
		}
		must(t, rows.Err())
		if count < 20 {
			t.Fatalf("only %d were admitted", count)
		}
	})
}
