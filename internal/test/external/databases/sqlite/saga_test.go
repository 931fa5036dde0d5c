package sqlite

import (
	"database/sql"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	_ "github.com/ncruces/go-sqlite3/driver"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/external/databases/sagasuite"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func onDisk(t *testing.T) *sql.DB {
	db, err := sql.Open("sqlite3", "file:"+filepath.ToSlash(filepath.Join(t.TempDir(), "bank.db"))+
		"?_txlock=deferred&_pragma=busy_timeout(120000)&_pragma=journal_mode(wal)&_pragma=synchronous(off)")
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, db.Close()) })
	return db
}

// The same suite runs on PostgreSQL and MariaDB in the parent directory.
func TestSQLOnceOnSQLite(t *testing.T) {
	db := onDisk(t)
	sagasuite.Run(t, sagasuite.Database{DB: db, Retryable: func(error) bool { return false }})
}

func requireInvalid(t *testing.T, err error, text string) {
	t.Helper()
	require.ErrorAs(t, err, new(*saga.InvalidError))
	require.ErrorIs(t, err, consensus.ErrInvalid)
	require.ErrorContains(t, err, text)
}

func TestSQLOnceRefusesBadInput(t *testing.T) {
	tx, err := onDisk(t).Begin()
	require.NoError(t, err)
	defer func() { assert.NoError(t, tx.Rollback()) }()
	once := func(tx *sql.Tx, table, key string) error {
		run, err := saga.SQLOnce(t.Context(), tx, table, saga.Call{Key: key})
		require.False(t, run)
		return err
	}
	for _, table := range []string{"", "calls; DROP TABLE x", "calls --", `"calls"`, "a.b.c", "1st", "calls\n", strings.Repeat("c", 64)} {
		requireInvalid(t, once(tx, table, "k"), "the table name")
	}
	requireInvalid(t, once(nil, "calls", "k"), "the transaction is nil")
	requireInvalid(t, once(tx, "calls", ""), "Key has 0 bytes")
	requireInvalid(t, once(tx, "calls", strings.Repeat("k", 257)), "Key has 257 bytes")
	err = once(tx, "main.missing", "k")
	require.ErrorContains(t, err, "no such table")
	require.False(t, errors.As(err, new(*saga.InvalidError)))
}
