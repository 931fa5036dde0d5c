package databases

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// twoPhaseScene is a node and a coordinator over two databases that no other test uses.
type twoPhaseScene struct {
	*twoPhaseBanks
	node   *node.Node
	driver string
	inB    pgDatabase // without a pooler
}

// newTwoPhaseScene reaches B's database directly, unless route is given.
func newTwoPhaseScene(t *testing.T, driver string, b pgDatabase, route ...pgDatabase) *twoPhaseScene {
	n := nodetest.Single(t)
	dbA, dbB := newPGDatabase(t, pgB).open(t, driver), append(route, b)[0].open(t, driver)
	return &twoPhaseScene{twoPhaseOver(t, n, "pay", pgAccounts(t, dbA), pgAccounts(t, dbB)), n, driver, b}
}

func (s *twoPhaseScene) status(t *testing.T) twophase.Status {
	status, err := twophase.Inspect(t.Context(), s.node, "pay")
	must(t, err)
	return status
}

// transferThen prepares a transfer, and calls fn before the decision.
func (s *twoPhaseScene) transferThen(t *testing.T, fn func() error) error {
	return s.Do(t.Context(), func(ctx context.Context, tx *twophase.Tx) error {
		must(t, s.move(1)(ctx, tx))
		return fn()
	})
}

func TestTwoPhaseWithEachDriverAndRoute(t *testing.T) {
	t.Parallel()
	for _, driver := range pgDrivers {
		for _, route := range []string{"direct", "pgbouncer"} {
			t.Run(driver+"/"+route, func(t *testing.T) {
				t.Parallel()
				b := newPGDatabase(t, pgB)
				routes := map[string]pgDatabase{"direct": b, "pgbouncer": b.throughPgBouncer(t)}
				s := newTwoPhaseScene(t, driver, b, routes[route])
				for name, test := range map[string]func(*testing.T){
					"tasks see their rows":              s.tasksSeeTheirRows,
					"a branch may set its role":         s.aBranchMaySetItsRole,
					"closing conn is harmless":          s.closingIsHarmless,
					"a Querier cannot end a branch":     s.aQuerierCannotEndABranch,
					"finishing by hand is heuristic":    s.finishingByHandIsHeuristic,
					"the log functions are not needed":  s.theLogFunctionsAreNotNeeded,
					"a branch of Tx.Prepare is checked": s.aBranchOfTxPrepareIsChecked,
				} {
					exec(t, s.dbA, "UPDATE accounts SET balance = 0")
					exec(t, s.dbB, "UPDATE accounts SET balance = 0")
					if !t.Run(name, test) {
						return // it may have left rows locked
					}
				}
			})
		}
	}
}

func (s *twoPhaseScene) tasksSeeTheirRows(t *testing.T) {
	const callers, each = 8, 6
	q, err := workqueue.Open[int](s.node, "receipts", workqueue.Config{})
	must(t, err)
	results := make(chan error, 2*callers*each)
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() {
		_ = q.Handle(t.Context(), func(ctx context.Context, task *workqueue.Task[int]) error {
			results <- s.dbB.QueryRowContext(ctx, fmt.Sprint("SELECT 1 FROM accounts WHERE balance = 1 AND id = ", task.Payload)).Scan(new(int))
			return nil
		}, workqueue.Workers{N: 2})
	})
	outcomes := func() (n int) {
		for _, err := range s.node.KV(twophase.Prefix).Scan(t.Context(), "tx/pay/outcome/") {
			must(t, err)
			n++
		}
		return n
	}
	before := outcomes()
	for caller := range callers {
		wg.Go(func() {
			for account := caller * each; account < (caller+1)*each; account++ {
				results <- s.Do(t.Context(), func(ctx context.Context, tx *twophase.Tx) error {
					tx.KV(func(keys *kv.Tx) error {
						_, err := q.Submit(ctx, account, workqueue.InTx(keys))
						return err
					})
					return s.move(account)(ctx, tx)
				})
			}
		})
	}
	for range cap(results) {
		must(t, <-results)
	}
	must(t, s.Do(t.Context(), s.move(99)))
	s.expect(t, callers*each+1)
	waitUntil(t, "only the last outcome is kept", func() bool { return outcomes() <= before+1 })
}

func (s *twoPhaseScene) aBranchMaySetItsRole(t *testing.T) {
	tenant := pgName()
	exec(t, s.inB.admin(t), fmt.Sprintf(`CREATE ROLE %s ROLE app; GRANT ALL ON accounts, ledger TO %[1]s;
		CREATE FUNCTION only_tenant() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN ASSERT current_user = '%[1]s'; RETURN NULL; END $$;
		CREATE CONSTRAINT TRIGGER late AFTER INSERT ON ledger INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION only_tenant()`, tenant))
	as := func(set string) func(context.Context, *twophase.Tx) error {
		return s.both(pgAdd(1, -1), pgRun(set+tenant, "UPDATE accounts SET balance = balance + 1 WHERE id = 1", "INSERT INTO ledger VALUES (random())"))
	}
	must(t, s.Do(t.Context(), as("SET LOCAL ROLE ")))
	must(t, s.Do(t.Context(), as("SET ROLE ")))
	s.leave(t, as("SET LOCAL ROLE "))
	s.recover(t)
	waitUntil(t, "recovery commits it", func() bool { return len(s.status(t).Decided) == 0 })
	s.expect(t, 3)
}

func (s *twoPhaseScene) closingIsHarmless(t *testing.T) {
	var kept *sql.Conn
	for _, result := range []error{errors.New("overdrawn"), nil} {
		pgIs(t, s.Do(t.Context(), s.both(pgAdd(1, -1), func(ctx context.Context, conn *sql.Conn) error {
			must(t, errors.Join(pgAdd(1, 1)(ctx, conn), conn.Close()))
			exec(t, s.dbB, "BEGIN; COMMIT") // another user of the pool
			return result
		})), result)
	}
	must(t, s.Do(t.Context(), s.both(pgAdd(1, -1), func(ctx context.Context, conn *sql.Conn) error {
		if kept = conn; s.driver != "pgx" {
			return pgAdd(1, 1)(ctx, conn)
		}
		return conn.Raw(func(raw any) error {
			_, err := raw.(*stdlib.Conn).Conn().CopyFrom(ctx, pgx.Identifier{"accounts"}, []string{"id", "balance"}, pgx.CopyFromRows([][]any{{100, 1}}))
			return err
		})
	})))
	pgIs(t, pgAdd(1, 1)(t.Context(), kept), sql.ErrConnDone)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	pgIs(t, s.Do(ctx, s.both(pgAdd(1, -1), func(_ context.Context, conn *sql.Conn) error {
		defer cancel()
		_, err := conn.QueryContext(context.Background(), "SELECT * FROM accounts FOR UPDATE") //nolint:rowserrcheck // the rows are left open on purpose
		return err
	})), twophase.ErrAborted, consensus.ErrInvalid)
	must(t, s.Do(t.Context(), s.move(1)))
	s.expect(t, 3)
}

func (s *twoPhaseScene) aQuerierCannotEndABranch(t *testing.T) {
	transfer := func(then func(q twophase.Querier)) error {
		return s.Do(t.Context(), func(ctx context.Context, tx *twophase.Tx) error {
			must(t, s.a.Prepare(ctx, tx, pgAdd(1, -1)))
			return s.b.Branch(ctx, tx, func(_ context.Context, q twophase.Querier) error {
				exec(t, q, "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
				exec(t, q, "UPDATE accounts SET balance = balance + 1 WHERE id = 1")
				then(q)
				return nil
			})
		})
	}
	pgIs(t, transfer(func(q twophase.Querier) {
		_, err := q.ExecContext(t.Context(), "SELECT 1; COMMIT")
		pgIs(t, err, consensus.ErrInvalid)
		_, err = q.PrepareContext(t.Context(), "END")
		pgIs(t, err, consensus.ErrInvalid)
		pgIs(t, q.QueryRowContext(t.Context(), "ROLLBACK").Scan(), consensus.ErrInvalid)
	}), twophase.ErrAborted, consensus.ErrInvalid)
	pgIs(t, transfer(func(q twophase.Querier) { _, _ = q.ExecContext(t.Context(), "SELECT 1/0") }), twophase.ErrAborted, twophase.ErrNotPrepared)
	must(t, transfer(func(q twophase.Querier) { exec(t, q, "SAVEPOINT s; DELETE FROM accounts; ROLLBACK TO s") }))
	s.expect(t, 1)
}

// byHand finishes the one branch in B.
func (s *twoPhaseScene) byHand(t *testing.T, command string) {
	ids, err := s.b.Prepared(t.Context())
	must(t, err)
	exec(t, s.inB.admin(t), command+" PREPARED '"+string(ids[0])+"'")
}

// expectLost waits until so many records name a lost branch, and deletes them as an operator would.
func (s *twoPhaseScene) expectLost(t *testing.T, count int) {
	var keys []string
	waitUntil(t, "the lost branches are reported", func() bool {
		keys = nil
		for _, d := range s.status(t).Decided {
			if len(d.Lost) == 1 && d.Lost["a"] == "" {
				keys = append(keys, d.Key)
			}
		}
		return len(keys) == count && s.prepared(t) == 0
	})
	for _, key := range keys {
		_, err := s.node.KV("").Delete(t.Context(), key)
		must(t, err)
	}
}

func (s *twoPhaseScene) finishingByHandIsHeuristic(t *testing.T) {
	must(t, s.transferThen(t, func() error { s.byHand(t, "COMMIT"); return nil }))
	for command, result := range map[string]error{"ROLLBACK": nil, "COMMIT": errors.New("overdrawn")} {
		err := s.transferThen(t, func() error { s.byHand(t, command); return result })
		if !errors.Is(err, twophase.ErrHeuristic) || errors.Is(err, twophase.ErrPending) || errors.Is(err, twophase.ErrAborted) {
			t.Fatalf("%s: %v", command, err)
		}
	}
	s.leave(t, s.move(1))
	s.byHand(t, "ROLLBACK")
	s.recover(t)
	s.expectLost(t, 2)
}

func (s *twoPhaseScene) theLogFunctionsAreNotNeeded(t *testing.T) {
	const functions = " EXECUTE ON FUNCTION pg_current_wal_lsn, pg_current_wal_insert_lsn, pg_last_wal_replay_lsn, pg_control_system, pg_control_checkpoint "
	admin := s.inB.admin(t)
	exec(t, admin, "REVOKE"+functions+"FROM PUBLIC")
	defer exec(t, admin, "GRANT"+functions+"TO PUBLIC")
	k := twoPhaseOver(t, s.node, "pay", s.dbA, s.dbB)
	must(t, k.Do(t.Context(), k.move(1)))
	k.leave(t, k.move(1))
	k.recover(t)
	waitUntil(t, "recovery commits it", func() bool { return len(s.status(t).Decided) == 0 })
	s.expect(t, 2)
}

func (s *twoPhaseScene) aBranchOfTxPrepareIsChecked(t *testing.T) {
	run := func(statements string) error {
		return s.Do(t.Context(), func(ctx context.Context, tx *twophase.Tx) error {
			return tx.Prepare(ctx, "a", func(ctx context.Context, id twophase.ID) error {
				_, err := s.dbA.ExecContext(ctx, fmt.Sprintf(statements, id))
				return err
			})
		})
	}
	must(t, run("BEGIN; PREPARE TRANSACTION '%s'"))
	pgIs(t, run("SELECT '%s'"), twophase.ErrAborted, twophase.ErrNotPrepared)
	pgIs(t, run("BEGIN; SET LOCAL ROLE pg_database_owner; PREPARE TRANSACTION '%s'"), twophase.ErrAborted, consensus.ErrInvalid)
	ids, err := s.a.Prepared(t.Context())
	must(t, err)
	conn, err := s.dbA.Conn(t.Context())
	must(t, err)
	must(t, errors.Join(pgRun("SET ROLE pg_database_owner", "ROLLBACK PREPARED '"+string(ids[0])+"'", "RESET ROLE")(t.Context(), conn), conn.Close()))
}

// blockOn starts statements that wait for account 1, and returns a function that waits for them.
func (s *twoPhaseScene) blockOn(t *testing.T, db *sql.DB, count int) (wait func()) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	results := make(chan error, count)
	for range count {
		go func() {
			_, err := db.ExecContext(ctx, "UPDATE accounts SET balance = balance WHERE id = 1")
			results <- err
		}()
	}
	admin := s.inB.admin(t)
	waitUntil(t, "the statements wait", func() bool {
		return len(results)+pgInt(t, admin, "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'") == count
	})
	return func() {
		for range count {
			if err := <-results; pgState(err) != "53300" { // too many connections
				must(t, err)
			}
		}
	}
}

func TestTwoPhaseIsNotStarvedByStatementsThatWaitForABranch(t *testing.T) {
	t.Parallel()
	s := newTwoPhaseScene(t, "pgx", newPGDatabase(t, pgB))
	t.Run("the pool is full before the election", func(t *testing.T) {
		pool := s.inB.open(t, "postgres")
		pool.SetMaxOpenConns(1)
		s.leave(t, s.move(1))
		wait := s.blockOn(t, pool, 1)
		twoPhaseOver(t, s.node, "pay", s.dbA, pool).recover(t)
		wait()
		waitUntil(t, "the limit is restored", func() bool { return pool.Stats().MaxOpenConnections == 1 && s.prepared(t) == 0 })
	})
	t.Run("the server accepts no more connections", func(t *testing.T) {
		pool, admin := s.inB.open(t, "pgx"), s.inB.admin(t)
		twoPhaseOver(t, s.node, "pay", s.dbA, pool).recover(t)
		var wait func()
		s.leave(t, func(ctx context.Context, tx *twophase.Tx) error {
			must(t, s.move(1)(ctx, tx))
			waitUntil(t, "the recoverer has connected", func() bool { return len(s.status(t).Report.InDoubt) == 2 })
			exec(t, admin, "ALTER DATABASE "+s.inB.name+" CONNECTION LIMIT 1")
			wait = s.blockOn(t, pool, 2)
			return nil
		})
		wait()
		waitUntil(t, "it is committed", func() bool { return s.prepared(t) == 0 })
		exec(t, admin, "ALTER DATABASE "+s.inB.name+" CONNECTION LIMIT -1")
	})
	t.Run("the pooler is full", func(t *testing.T) {
		pooled := s.inB.throughPgBouncer(t).open(t, "pgx")
		b := twophase.PostgresPools(pooled, s.dbB)
		c, err := twophase.Open(s.node, "pooled", map[string]twophase.Participant{"b": b}, twophase.Config{Timeout: time.Minute})
		must(t, err)
		var wait func()
		must(t, c.Do(t.Context(), func(ctx context.Context, tx *twophase.Tx) error {
			must(t, b.Prepare(ctx, tx, pgAdd(1, 0)))
			wait = s.blockOn(t, pooled, 20) // PgBouncer's default_pool_size
			return nil
		}))
		wait()
	})
	s.expect(t, 2)
}
