package databases

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/node/nodetest"
)

// The servers A and B are copies of one data directory, so they have the same system identifier.
func TestTwoPhaseKeepsTheRecordWhileTheRecovererHasTheWrongDatabase(t *testing.T) {
	a, b := pgBank(t, pgA), pgBank(t, pgB)
	for name, wrong := range map[string][2]*sql.DB{
		"swapped":          {b, a},
		"another database": {a, pgOpen(t, pgURL(pgB, "template1"))},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodetest.Single(t)
			status := func() twophase.Status {
				s, err := twophase.Inspect(t.Context(), n, "pay")
				must(t, err)
				return s
			}
			right := twoPhaseOver(t, n, "pay", pgAccounts(t, a), pgAccounts(t, b))
			right.leave(t, right.move(1))
			t.Run("wrong", func(t *testing.T) {
				twoPhaseOver(t, n, "pay", wrong[0], wrong[1]).recover(t)
				waitUntil(t, "the recoverer reports the mismatch or deletes the record", func() bool {
					s := status()
					return len(s.Decided) == 0 || len(s.Report.Unreachable) > 0 && strings.Contains(s.Report.Unreachable[0].Err, "not the database that prepared")
				})
			})
			right.recover(t)
			waitUntil(t, "all is finished", func() bool { return right.prepared(t)+len(status().Decided) == 0 })
			right.expect(t, 1)
		})
	}
}

func TestTwoPhaseTakesNoUnknownBranchOfAnotherServerForCommitted(t *testing.T) {
	a, b, n := pgBank(t, pgA), pgBank(t, pgB), nodetest.Single(t)
	configA, err := pgx.ParseConfig(pgURL(pgA, "app"))
	must(t, err)
	configB, err := pgx.ParseConfig(pgURL(pgB, "app"))
	must(t, err)
	configB.RuntimeParams["application_name"] = "moving"
	var moved atomic.Bool
	pool := stdlib.OpenDB(*configB, stdlib.OptionBeforeConnect(func(_ context.Context, c *pgx.ConnConfig) error {
		if moved.Load() {
			*c = *configA
		}
		return nil
	}))
	defer func() { must(t, pool.Close()) }()
	k := twoPhaseOver(t, n, "pay", a, pool)
	err = k.Do(t.Context(), func(ctx context.Context, tx *twophase.Tx) error {
		must(t, k.b.Prepare(ctx, tx, pgRun("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE")))
		moved.Store(true)
		exec(t, b, "SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity WHERE application_name = 'moving'")
		return nil
	})
	right := twoPhaseOver(t, n, "pay", a, b)
	right.recover(t)
	waitUntil(t, "it is committed", func() bool { return right.prepared(t) == 0 })
	pgIs(t, err, twophase.ErrPending)
}

func TestTwoPhaseDoesNotReportAnAbortWhenTheFunctionEndsItsTransaction(t *testing.T) {
	k := twoPhaseSetUp(t)
	const write = "UPDATE accounts SET balance = balance + 1 WHERE id = 2"
	for name, then := range map[string]func(context.Context, *sql.Conn) error{
		"BeginTx": func(ctx context.Context, conn *sql.Conn) error {
			tx, err := conn.BeginTx(ctx, nil)
			must(t, err)
			return tx.Commit()
		},
		"COMMIT":                      pgRun("COMMIT"),
		"COMMIT AND CHAIN":            pgRun("COMMIT AND CHAIN", write),
		"an error after COMMIT":       pgRun("COMMIT", "SELECT 1/0"),
		"a failed second one":         pgRun("COMMIT", "BEGIN", "SELECT 1/0"),
		"a write after ROLLBACK":      pgRun("ROLLBACK", write),
		"an error after such a write": pgRun("ROLLBACK", write, "SELECT 1/0"),
		"a panic after COMMIT":        func(ctx context.Context, conn *sql.Conn) error { panic(pgRun("COMMIT")(ctx, conn)) },
	} {
		err := k.Do(t.Context(), k.both(pgAdd(1, -1), func(ctx context.Context, conn *sql.Conn) error {
			must(t, pgAdd(1, 1)(ctx, conn))
			return then(ctx, conn)
		}))
		if !errors.Is(err, twophase.ErrEndedEarly) || errors.Is(err, twophase.ErrAborted) {
			t.Errorf("%s: %v", name, err)
		}
		if k.prepared(t) != 0 || pgInt(t, k.dbA, "SELECT sum(balance) FROM accounts") != 0 {
			t.Fatalf("%s: a branch was not rolled back", name)
		}
	}
	must(t, k.Do(t.Context(), k.both(pgAdd(1, -1), pgRun("SAVEPOINT s", write, "ROLLBACK TO s", write))))
}

func TestTwoPhaseRecognisesARepeatWhoseInsertFails(t *testing.T) {
	k := twoPhaseSetUp(t)
	order := func(ctx context.Context, tx *twophase.Tx) error {
		tx.KV(func(tx *kv.Tx) error {
			tx.Put("order/1", nil, kv.IfAbsent())
			return nil
		})
		return k.a.Prepare(ctx, tx, pgRun("INSERT INTO ledger VALUES ('1')"))
	}
	must(t, k.Do(t.Context(), order))
	pgIs(t, k.Do(t.Context(), order), twophase.ErrAborted, kv.ErrConflict)
}
