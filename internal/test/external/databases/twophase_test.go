package databases

import (
	"context"
	"database/sql"
	"errors"
	"os"
	osexec "os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/node/nodetest"
)

func twoPhaseSetUp(t *testing.T) *twoPhaseBanks {
	a, b := pgBank(t, pgA), pgBank(t, pgB)
	return twoPhaseOver(t, nodetest.Single(t), "pay", a, b)
}

func pgState(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

func pgRun(statements ...string) func(context.Context, *sql.Conn) error {
	return func(ctx context.Context, conn *sql.Conn) (err error) {
		for _, s := range statements {
			_, failed := conn.ExecContext(ctx, s)
			err = errors.Join(err, failed)
		}
		return err
	}
}

func TestTwoPhaseReportsThatPreparedTransactionsAreDisabledByDefault(t *testing.T) {
	a, b := pgBank(t, pgA), pgBank(t, "CLATTER_SQL")
	k := twoPhaseOver(t, nodetest.Single(t), "pay", a, b)
	err := k.Do(t.Context(), k.move(1))
	pgIs(t, err, twophase.ErrAborted, twophase.ErrDisabled)
	if !strings.Contains(err.Error(), "max_prepared_transactions") {
		t.Fatal(err)
	}
	k.expect(t, 0)
}

func TestTwoPhaseAbortsWhenAFailedStatementIsIgnored(t *testing.T) {
	k := twoPhaseSetUp(t)

	// PostgreSQL accepts the PREPARE, and answers the commit as it answers a repeated one.
	conn, err := k.dbB.Conn(t.Context())
	must(t, err)
	if err := pgRun("BEGIN", "SELECT 1/0")(t.Context(), conn); pgState(err) != "22012" {
		t.Fatal(err)
	}
	must(t, pgRun("PREPARE TRANSACTION 'failed'", "BEGIN", "PREPARE TRANSACTION 'done'", "COMMIT PREPARED 'done'")(t.Context(), conn))
	for _, gid := range []string{"failed", "done"} {
		if err := pgRun("COMMIT PREPARED '"+gid+"'")(t.Context(), conn); pgState(err) != "42704" {
			t.Fatalf("%s: %v", gid, err)
		}
	}
	must(t, conn.Close())

	err = k.Do(t.Context(), k.both(pgAdd(1, -1), func(ctx context.Context, conn *sql.Conn) error {
		err := pgAdd(1, 1)(ctx, conn)
		_ = pgRun("SELECT 1/0")(ctx, conn) // the mistake under test
		return err
	}))
	k.expect(t, 0)
	pgIs(t, err, twophase.ErrAborted, twophase.ErrNotPrepared)
}

func TestTwoPhaseRollsBackAPrepareThatSucceedsAfterItsRollback(t *testing.T) {
	k := twoPhaseSetUp(t)
	conn, err := k.dbA.Conn(t.Context())
	must(t, err)
	var late twophase.ID
	pgIs(t, k.Do(t.Context(), func(ctx context.Context, tx *twophase.Tx) error {
		return tx.Prepare(ctx, "a", func(ctx context.Context, id twophase.ID) error {
			late = id
			must(t, errors.Join(pgRun("BEGIN")(ctx, conn), pgAdd(1, -1)(ctx, conn)))
			return errors.New("the PREPARE is delayed in the network")
		})
	}), twophase.ErrAborted)
	must(t, pgRun("PREPARE TRANSACTION '"+string(late)+"'")(t.Context(), conn))
	must(t, conn.Close())
	if k.prepared(t) != 1 {
		t.Fatal("the late PREPARE had no effect")
	}
	k.recover(t)
	waitUntil(t, "it is rolled back", func() bool { return k.prepared(t) == 0 })
	k.expect(t, 0)
}

func TestTwoPhaseBranchesSurviveAnImmediateStopWithTheirLocks(t *testing.T) {
	k := twoPhaseSetUp(t)
	must(t, k.Do(t.Context(), func(ctx context.Context, tx *twophase.Tx) error {
		must(t, k.move(1)(ctx, tx))
		must(t, osexec.Command(os.Getenv("CLATTER_SQL_CRASH_A")).Run())
		_, err := pgOpen(t, pgURL(pgA, "app")).Exec("SELECT 1 FROM accounts WHERE id = 1 FOR UPDATE NOWAIT")
		if pgState(err) != "55P03" {
			t.Errorf("the row is not locked: %v", err)
		}
		return nil // the branch's own connection is dead, so the commit needs another
	}))
	k.expect(t, 1)
}

func TestTwoPhaseReturnsNoConnectionToThePoolInsideATransaction(t *testing.T) {
	k := twoPhaseSetUp(t)
	config, err := pgx.ParseConfig(pgURL(pgB, "app"))
	must(t, err)
	config.RuntimeParams["application_name"] = "pooled"
	pool := stdlib.OpenDB(*config)
	defer func() { must(t, pool.Close()) }()
	pool.SetMaxOpenConns(1)
	observer := k
	k = twoPhaseOver(t, nodetest.Single(t), "pay", k.dbA, pool)
	failure := errors.New("insufficient funds")
	var cancel context.CancelFunc
	for name, then := range map[string]func(context.Context, *sql.Conn) error{
		"an error":           func(context.Context, *sql.Conn) error { return failure },
		"a panic":            func(context.Context, *sql.Conn) error { panic(failure) },
		"a failed statement": pgRun("SELECT 1/0"),
		"a failed PREPARE":   pgRun("NOTIFY channel"),
		"a lost connection":  pgRun("SELECT pg_terminate_backend(pg_backend_pid())"),
		"a cancellation": func(context.Context, *sql.Conn) error {
			cancel()
			return nil
		},
		"a cancelled statement": func(ctx context.Context, conn *sql.Conn) error {
			time.AfterFunc(20*time.Millisecond, cancel)
			return pgRun("SELECT pg_sleep(600)")(ctx, conn)
		},
		"rows left open": func(ctx context.Context, conn *sql.Conn) error {
			_, err := conn.QueryContext(ctx, "SELECT * FROM accounts") //nolint:rowserrcheck // the rows are left open on purpose
			return errors.Join(err, failure)
		},
	} {
		t.Run(name, func(t *testing.T) {
			var ctx context.Context
			ctx, cancel = context.WithCancel(t.Context())
			defer cancel()
			pgIs(t, k.Do(ctx, k.both(pgAdd(1, -1), func(ctx context.Context, conn *sql.Conn) error {
				must(t, pgAdd(1, 1)(ctx, conn))
				return then(ctx, conn)
			})), twophase.ErrAborted)
			// The driver checks a connection only when it is reused, so the pool is left alone here.
			waitUntil(t, "no connection is in use or in a transaction", func() bool {
				return pool.Stats().InUse+k.dbA.Stats().InUse == 0 &&
					pgInt(t, observer.dbB, "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'pooled' AND state <> 'idle'") == 0
			})
			observer.expect(t, 0)
		})
	}
	k.leave(t, k.move(1))
	if n := pool.Stats().InUse + k.dbA.Stats().InUse; n != 0 {
		t.Errorf("%d connections are in use after ErrPending", n)
	}
	k.recover(t)
	waitUntil(t, "it is committed", func() bool { return k.prepared(t) == 0 })
	k.expect(t, 1)
}

func TestTwoPhaseCommitsWhileThePoolIsFullOfWaitersForItsRow(t *testing.T) {
	k := twoPhaseSetUp(t)
	k.dbA.SetMaxOpenConns(2)
	k.dbB.SetMaxOpenConns(2)
	errs := make([]error, 16)
	var wg sync.WaitGroup
	for i := range errs {
		wg.Go(func() { errs[i] = k.Do(t.Context(), k.move(1)) })
	}
	wg.Wait()
	must(t, errors.Join(errs...))
	k.expect(t, len(errs))
}

func TestTwoPhaseEndsADeadlockBetweenDatabasesAtTheTimeout(t *testing.T) {
	patient := twoPhaseSetUp(t)
	hasty, err := twoPhaseOpen(nodetest.Single(t), "hasty", patient.dbA, patient.dbB, 500*time.Millisecond)
	must(t, err)
	result := make(chan error, 1)
	must(t, patient.Do(t.Context(), func(ctx context.Context, tx *twophase.Tx) error {
		must(t, patient.b.Prepare(ctx, tx, pgAdd(1, 1)))
		go func() { result <- hasty.Do(t.Context(), hasty.move(1)) }()
		waitUntil(t, "the other has its row in A", func() bool { return patient.prepared(t) == 2 || len(result) > 0 })
		patient.recover(t)
		hasty.recover(t) // on a slow machine its PREPARE can be the statement that times out
		return patient.a.Prepare(ctx, tx, pgAdd(1, -1))
	}))
	pgIs(t, <-result, twophase.ErrAborted, context.DeadlineExceeded)
	waitUntil(t, "nothing is prepared", func() bool { return patient.prepared(t) == 0 })
	patient.expect(t, 1)
}

func TestTwoPhaseFinishesABranchFromManySessionsAtOnce(t *testing.T) {
	k := twoPhaseSetUp(t)
	for account := range 10 {
		k.leave(t, k.move(account))
	}
	for _, p := range []*pgHooked{k.a, k.b} {
		ids, err := p.Prepared(t.Context())
		must(t, err)
		for _, id := range ids {
			errs := make([]error, 4)
			var wg sync.WaitGroup
			for i := range errs {
				wg.Go(func() { errs[i] = p.Commit(t.Context(), id) })
			}
			wg.Wait()
			must(t, errors.Join(errors.Join(errs...), p.Rollback(t.Context(), id)))
		}
	}
	k.expect(t, 10)
}

func TestTwoPhaseTouchesNoBranchOfOthersOnASharedServer(t *testing.T) {
	first := pgBank(t, pgA)
	second := pgAccounts(t, newPGDatabase(t, pgA).open(t, "pgx"))
	n := nodetest.Single(t)
	ours := twoPhaseOver(t, n, "pay", first, second)
	others := []*twoPhaseBanks{
		twoPhaseOver(t, nodetest.Single(t), "pay", first, second),
		twoPhaseOver(t, n, `pay'; COMMIT PREPARED 'other program'; --\`, first, second),
		twoPhaseOver(t, n, "one database", first, first),
	}
	ours.leave(t, ours.move(0))
	others[0].leave(t, others[0].move(1))
	others[1].leave(t, others[1].move(2))
	others[2].leave(t, others[2].both(pgAdd(3, -1), pgAdd(4, 1)))
	exec(t, first, "BEGIN; PREPARE TRANSACTION 'other program'")
	count := func() int { return pgInt(t, first, "SELECT count(*) FROM pg_prepared_xacts") }

	ids, err := ours.b.Prepared(t.Context())
	must(t, err)
	if len(ids) != 3 {
		t.Fatalf("the second database lists %q", ids)
	}
	if ours.a.Commit(t.Context(), ids[0]) == nil {
		t.Fatal("the branch of another database is reported as committed")
	}
	pgIs(t, ours.a.Commit(t.Context(), "other program"), consensus.ErrInvalid)
	pgIs(t, ours.a.Rollback(t.Context(), ids[0]+"'; DROP TABLE accounts; --"), consensus.ErrInvalid)

	ours.recover(t)
	waitUntil(t, "ours is finished, and the other cluster's is reported", func() bool {
		s, err := twophase.Inspect(t.Context(), n, "pay")
		must(t, err)
		return len(s.Decided) == 0 && len(s.Report.InDoubt) == 2 && s.Report.InDoubt[0].Foreign
	})
	if count() != 7 {
		t.Fatalf("%d branches are prepared, want the 7 of others", count())
	}
	for _, k := range others {
		k.recover(t)
	}
	waitUntil(t, "each finishes its own", func() bool { return count() == 1 })
	exec(t, first, "ROLLBACK PREPARED 'other program'")
	ours.expect(t, 3)
	if pgInt(t, first, "SELECT balance FROM accounts WHERE id = 4") != 1 {
		t.Fatal("the transfer within one database did not commit")
	}
}
