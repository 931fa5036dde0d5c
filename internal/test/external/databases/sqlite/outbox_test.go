package sqlite

import (
	"context"
	"database/sql"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	_ "github.com/ncruces/go-sqlite3/driver"
	"github.com/ncruces/go-sqlite3/vfs/memdb"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/external/databases/outboxsuite"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/outbox"
)

// inMemory has one connection, so a Submit that needed a second one would hang.
func inMemory(t *testing.T) *sql.DB {
	db, err := sql.Open("sqlite3", memdb.TestDB(t))
	require.NoError(t, err)
	db.SetMaxOpenConns(1)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	return db
}

func inBubble(t *testing.T, fn func(*testing.T)) {
	t.Parallel()
	synctest.Test(t, fn)
}

func single(t *testing.T, cfg outbox.Config) *outboxsuite.Rig {
	return outboxsuite.New(t, nodetest.Single(t), inMemory(t), cfg)
}

func errOf[T any](_ T, err error) error { return err }

// The same cases run on PostgreSQL and MariaDB in the parent directory.
func TestOnSQLite(t *testing.T) {
	for name, test := range outboxsuite.Cases {
		t.Run(name, func(t *testing.T) { inBubble(t, func(t *testing.T) { test(single(t, outbox.Config{})) }) })
	}
}

func TestALocalCommitDoesNotWaitForThePoll(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := single(t, outbox.Config{Poll: time.Hour})
		r.Relay()
		time.Sleep(time.Second)
		r.Commit(r.Mail, "through this handle")
		time.Sleep(100 * time.Millisecond)
		require.Len(t, r.Tasks(r.Mail), 1)

		time.Sleep(time.Minute)
		outboxsuite.New(t, r.Node, r.DB, r.Config).Commit(r.Mail, "through another")
		r.Box.Wake()
		time.Sleep(100 * time.Millisecond)
		require.Len(t, r.Tasks(r.Mail), 2)
	})
}

func TestRunEndsWithItsContextOrItsNode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := single(t, outbox.Config{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.NoError(t, r.Box.Run(ctx))
		time.AfterFunc(time.Second, func() { _ = r.Node.Close() })
		require.ErrorIs(t, r.Box.Run(t.Context()), consensus.ErrClosed)
		require.ErrorIs(t, errOf(outbox.Open(t.Context(), r.Node, r.DB, "shop", r.Config)), consensus.ErrClosed)
	})
}

func TestBadInputIsRefusedWithItsCause(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ctx, r := t.Context(), single(t, outbox.Config{})
		open := func(name string, cfg outbox.Config) error { return errOf(outbox.Open(ctx, r.Node, r.DB, name, cfg)) }
		for cause, err := range map[string]error{
			"Host":                         errOf(outbox.Open(ctx, (*node.Node)(nil), r.DB, "shop", r.Config)),
			"the database is nil":          errOf(outbox.Open(ctx, r.Node, nil, "shop", r.Config)),
			"the name is empty":            open("", r.Config),
			`belongs to the outbox "shop"`: open("other", r.Config),
			"the table name":               open("shop", outbox.Config{Table: "t; DROP TABLE t"}),
			"Poll":                         open("shop", outbox.Config{Poll: 100}),
			"Keep is negative":             open("shop", outbox.Config{Keep: -time.Hour}),
			"the dialect":                  errOf(outbox.Schema("oracle", "t")),
			"the outbox was not":           outbox.Submit(ctx, nil, r.DB, r.Mail, ""),
			"the transaction is nil":       outbox.Submit(ctx, r.Box, (*sql.Tx)(nil), r.Mail, ""),
			"the queue is nil":             outbox.Submit(ctx, r.Box, r.DB, nil, ""),
			"the saga is nil":              outbox.Start(ctx, r.Box, r.DB, nil, "id", 0),
			"needs a durable queue":        outbox.Submit(ctx, r.Box, r.DB, r.Queue("v", workqueue.Config{Mode: workqueue.Volatile}), ""),
			"payload has":                  outbox.Submit(ctx, r.Box, r.DB, r.Mail, strings.Repeat("x", outbox.MaxPayload)),
			"Priority":                     outbox.Submit(ctx, r.Box, r.DB, r.Mail, "", workqueue.Priority(10)),
			"InTx":                         outbox.Submit(ctx, r.Box, r.DB, r.Mail, "", workqueue.InTx(&kv.Tx{})),
			"once key":                     outbox.Submit(ctx, r.Box, r.DB, r.Mail, "", workqueue.OnceKey("")),
		} {
			require.ErrorIs(t, err, consensus.ErrInvalid, cause)
			require.ErrorContains(t, err, cause)
		}
		require.Zero(t, r.Rows())
		r.Exec("CREATE TABLE orders (id INTEGER)")
		require.ErrorContains(t, open("shop", outbox.Config{Table: "orders"}), "no such column")
	})
}
