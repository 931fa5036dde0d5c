// Package sqlitetest gives SQLite to the few tests that need it and cannot leave the main module.
//
// That module does not require the driver, which takes long to compile. The script .ci/with-sqlite
// adds it to this package, so a test that imports the package needs a build tag.
package sqlitetest

import (
	"database/sql"
	"testing"

	"github.com/stretchr/testify/require"
)

// Open returns an empty database in memory, which is closed when the test ends.
func Open(t *testing.T) *sql.DB {
	t.Helper()
	db, err := sql.Open("sqlite3", ":memory:")
	require.NoError(t, err, "run the test through .ci/with-sqlite")
	db.SetMaxOpenConns(1) // each connection would have its own database
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	return db
}
