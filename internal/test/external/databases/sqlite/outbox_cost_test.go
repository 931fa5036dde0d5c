package sqlite

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"sync/atomic"
	"testing"

	"github.com/ncruces/go-sqlite3"
	sqlitedriver "github.com/ncruces/go-sqlite3/driver"
	"github.com/ncruces/go-sqlite3/vfs/memdb"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/external/databases/outboxsuite"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// countingConnector counts the instructions of SQLite's virtual machine, because SQLite counts no rows.
type countingConnector struct {
	driver.Connector
	steps *atomic.Int64
}

func (c countingConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	err = conn.(sqlitedriver.Conn).Raw().Trace(sqlite3.TRACE_PROFILE, func(_ sqlite3.TraceEvent, statement, _ any) error {
		if s, ok := statement.(*sqlite3.Stmt); ok {
			c.steps.Add(int64(s.Status(sqlite3.STMTSTATUS_VM_STEP, true)))
		}
		return nil
	})
	return struct{ driver.Conn }{conn}, err // without its Exec method, because only prepared statements are traced
}

func TestOutboxCostDoesNotGrowWithTheBacklog(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	var steps atomic.Int64
	outboxsuite.CheckCost(t, outboxsuite.Metered{
		Open: func(t *testing.T) (*node.Node, *sql.DB) {
			file, err := (&sqlitedriver.SQLite{}).OpenConnector(memdb.TestDB(t))
			require.NoError(t, err)
			db := sql.OpenDB(countingConnector{file, &steps})
			db.SetMaxOpenConns(1)
			t.Cleanup(func() { require.NoError(t, db.Close()) })
			return nodetest.Single(t), db
		},
		Analyze: []string{"ANALYZE %s"},
		Meters:  []outboxsuite.Meter{{Unit: "instructions", Limit: 130, Total: func(*outboxsuite.Rig) int64 { return steps.Load() }}},
	})
}
