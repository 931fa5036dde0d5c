package sqlite

import (
	"context"
	"database/sql"
	"path/filepath"
	"strings"
	"testing"

	_ "github.com/ncruces/go-sqlite3/driver" // a real database, in the tests only
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/fencetest"
)

// schema is the table as the doc of NewSQLFence gives it, and one that is protected.
const schema = `
CREATE TABLE fences (
	name  VARCHAR(768) NOT NULL PRIMARY KEY,
	token BIGINT       NOT NULL,
	uses  BIGINT       NOT NULL
);
CREATE TABLE stock (article VARCHAR(64) NOT NULL PRIMARY KEY, left_over BIGINT NOT NULL);
INSERT INTO stock VALUES ('mugs', 10);`

func database(t *testing.T) *sql.DB {
	db, err := sql.Open("sqlite3", "file:"+filepath.ToSlash(filepath.Join(t.TempDir(), "shop.db"))+
		"?_txlock=deferred&_pragma=busy_timeout(120000)&_pragma=journal_mode(wal)") // deferred: BEGIN alone locks nothing
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	_, err = db.ExecContext(t.Context(), schema)
	require.NoError(t, err)
	return db
}

func begin(t *testing.T, db *sql.DB) *sql.Tx {
	tx, err := db.BeginTx(context.WithoutCancel(t.Context()), nil)
	require.NoError(t, err)
	t.Cleanup(func() { _ = tx.Rollback() }) // it may be over
	return tx
}

func left(t *testing.T, q interface {
	QueryRowContext(context.Context, string, ...any) *sql.Row
}) (n int) {
	require.NoError(t, q.QueryRowContext(t.Context(), "SELECT left_over FROM stock").Scan(&n))
	return n
}

func take(t *testing.T, tx *sql.Tx, n int) {
	_, err := tx.ExecContext(t.Context(), "UPDATE stock SET left_over = left_over - ?", n)
	require.NoError(t, err)
}

func TestEveryFenceRefusesWhoWasOvertaken(t *testing.T) {
	t.Run("sql", func(t *testing.T) { fencetest.RefusesStale(t, lock.NewSQLFence(begin(t, database(t)), "fences")) })
}

func TestATransactionRemembersItsTokenOnlyIfItCommits(t *testing.T) {
	db := database(t)
	tx := begin(t, db)
	require.NoError(t, lock.NewSQLFence(tx, "fences").Admit(t.Context(), "stock", 9))
	take(t, tx, 1)
	require.NoError(t, tx.Rollback())

	tx = begin(t, db)
	require.NoError(t, lock.NewSQLFence(tx, "main.fences").Admit(t.Context(), "stock", 5), "9 has done nothing")
	take(t, tx, 2)
	require.NoError(t, tx.Commit())
	require.Equal(t, 8, left(t, db))

	tx = begin(t, db)
	require.ErrorIs(t, lock.NewSQLFence(tx, "fences").Admit(t.Context(), "stock", 4), lock.ErrStaleToken)
}

func TestALargerTokenWaitsForTheTransactionOfTheSmallerOne(t *testing.T) {
	db := database(t)
	small, large := begin(t, db), begin(t, db)
	require.NoError(t, lock.NewSQLFence(small, "fences").Admit(t.Context(), "stock", 5))
	admitted, asking := make(chan error), make(chan struct{})
	go func() {
		close(asking)
		admitted <- lock.NewSQLFence(large, "fences").Admit(t.Context(), "stock", 6)
	}()
	<-asking
	take(t, small, 1)
	select {
	case err := <-admitted:
		require.Fail(t, "the larger token did not wait", "%v", err)
	default:
	}
	take(t, small, 1)
	require.NoError(t, small.Commit())
	require.NoError(t, <-admitted)
	require.Equal(t, 8, left(t, large), "it sees all that the smaller one has done")
	require.NoError(t, large.Commit())
}

// A transaction that has looked before its successor committed still sees the old world, and
// must not be admitted by what it sees.
func TestAnOvertakenTransactionChangesNothingWhateverItSees(t *testing.T) {
	db := database(t)
	first := begin(t, db)
	require.NoError(t, lock.NewSQLFence(first, "fences").Admit(t.Context(), "stock", 5))
	require.NoError(t, first.Commit())

	old := begin(t, db)
	require.Equal(t, 10, left(t, old))
	next := begin(t, db)
	require.NoError(t, lock.NewSQLFence(next, "fences").Admit(t.Context(), "stock", 6))
	take(t, next, 1)
	require.NoError(t, next.Commit())
	require.Equal(t, 10, left(t, old), "it sees the old world")

	require.ErrorContains(t, lock.NewSQLFence(old, "fences").Admit(t.Context(), "stock", 5), "roll back")
	require.NoError(t, old.Rollback())
	again := begin(t, db)
	require.ErrorIs(t, lock.NewSQLFence(again, "fences").Admit(t.Context(), "stock", 5), lock.ErrStaleToken)
	require.Equal(t, 9, left(t, db))
}

func TestATableNameIsANameAndNothingElse(t *testing.T) {
	tx := begin(t, database(t))
	for _, table := range []string{"", "fences; DROP TABLE stock", "fences --", `"fences"`, "a.b.c", "1st", "fences ", "fences\n", strings.Repeat("f", 64)} {
		require.ErrorIs(t, lock.NewSQLFence(tx, table).Admit(t.Context(), "stock", 1), consensus.ErrInvalid, "%q", table)
	}
	require.ErrorIs(t, lock.NewSQLFence(nil, "fences").Admit(t.Context(), "stock", 1), consensus.ErrInvalid)
	err := lock.NewSQLFence(tx, "missing").Admit(t.Context(), "stock", 1)
	require.ErrorContains(t, err, "no such table")
	require.NotErrorIs(t, err, lock.ErrStaleToken)
}
