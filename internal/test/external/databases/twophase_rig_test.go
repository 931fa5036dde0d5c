package databases

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/node"
)

// The tests of two-phase commit need two more servers, which .ci/with-postgresql starts.
const (
	pgA = "CLATTER_SQL_A"
	pgB = "CLATTER_SQL_B"
)

func pgOK(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func pgIs(t testing.TB, err error, want ...error) {
	t.Helper()
	for _, w := range want {
		if !errors.Is(err, w) {
			t.Fatalf("got %v, want %v", err, w)
		}
	}
}

func pgOpen(t testing.TB, dsn string) *sql.DB {
	db, err := sql.Open("pgx", dsn)
	pgOK(t, err)
	db.SetMaxIdleConns(64)
	t.Cleanup(func() { pgOK(t, db.Close()) })
	return db
}

// pgURL names a database of the server in an environment variable, as the ordinary role.
func pgURL(variable, database string) string {
	return strings.Replace(strings.TrimSuffix(os.Getenv(variable), "postgres"), "//postgres@", "//app@", 1) + database
}

// pgBank connects to the server in an environment variable and gives it 100 empty accounts.
func pgBank(t testing.TB, variable string) *sql.DB {
	return pgAccounts(t, pgApp(t, variable).open(t, "pgx"))
}

func pgAccounts(t testing.TB, db *sql.DB) *sql.DB {
	// The lock timeout keeps a branch that a failed test left from blocking the next test.
	_, err := db.Exec(`SET LOCAL lock_timeout = '30s';
		DROP TABLE IF EXISTS accounts, ledger;
		CREATE TABLE accounts (id int PRIMARY KEY, balance bigint NOT NULL);
		CREATE TABLE ledger (transfer text PRIMARY KEY);
		INSERT INTO accounts SELECT generate_series(0, 99), 0`)
	pgOK(t, err)
	return db
}

func pgInt(t testing.TB, db *sql.DB, query string, args ...any) (n int) {
	t.Helper()
	pgOK(t, db.QueryRow(query, args...).Scan(&n))
	return n
}

func pgAdd(account, amount int) func(context.Context, *sql.Conn) error {
	return func(ctx context.Context, conn *sql.Conn) error {
		_, err := conn.ExecContext(ctx, "UPDATE accounts SET balance = balance + $1 WHERE id = $2", amount, account)
		return err
	}
}

func waitUntil(t testing.TB, what string, cond func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !cond(); <-time.After(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("not within a minute: %s", what)
		}
	}
}

// pgHooked is a participant whose hook sees each call, and can block it or make it fail.
type pgHooked struct {
	*twophase.SQL
	name string
	hook func(point string) error
}

func (p *pgHooked) call(what string, fn func() error) error {
	if p.hook == nil {
		return fn()
	}
	if err := p.hook("before " + what + " " + p.name); err != nil {
		return err
	}
	return errors.Join(fn(), p.hook("after "+what+" "+p.name))
}

func (p *pgHooked) Commit(ctx context.Context, id twophase.ID) error {
	return p.call("commit", func() error { return p.SQL.Commit(ctx, id) })
}

func (p *pgHooked) Rollback(ctx context.Context, id twophase.ID) error {
	return p.call("rollback", func() error { return p.SQL.Rollback(ctx, id) })
}

// twoPhaseBanks is a coordinator over two databases.
type twoPhaseBanks struct {
	*twophase.Coordinator
	dbA, dbB *sql.DB
	a, b     *pgHooked
}

func twoPhaseOpen(n *node.Node, name string, dbA, dbB *sql.DB, timeout time.Duration) (*twoPhaseBanks, error) {
	k := &twoPhaseBanks{dbA: dbA, dbB: dbB, a: &pgHooked{SQL: twophase.Postgres(dbA), name: "a"}, b: &pgHooked{SQL: twophase.Postgres(dbB), name: "b"}}
	var err error
	k.Coordinator, err = twophase.Open(n, name, map[string]twophase.Participant{"a": k.a, `b'; DROP TABLE accounts; --`: k.b}, twophase.Config{Timeout: timeout})
	return k, err
}

func twoPhaseOver(t testing.TB, n *node.Node, name string, dbA, dbB *sql.DB) *twoPhaseBanks {
	k, err := twoPhaseOpen(n, name, dbA, dbB, time.Minute)
	pgOK(t, err)
	return k
}

func (k *twoPhaseBanks) on(hook func(point string) error) { k.a.hook, k.b.hook = hook, hook }

// both prepares a branch in A and then one in B.
func (k *twoPhaseBanks) both(inA, inB func(context.Context, *sql.Conn) error) func(context.Context, *twophase.Tx) error {
	return func(ctx context.Context, tx *twophase.Tx) error {
		if err := k.a.call("prepare", func() error { return k.a.Prepare(ctx, tx, inA) }); err != nil {
			return err
		}
		return k.b.call("prepare", func() error { return k.b.Prepare(ctx, tx, inB) })
	}
}

// move moves one unit from an account in A to the same account in B.
func (k *twoPhaseBanks) move(account int) func(context.Context, *twophase.Tx) error {
	return k.both(pgAdd(account, -1), pgAdd(account, 1))
}

// leave runs a transaction up to its decision, and leaves its branches prepared.
func (k *twoPhaseBanks) leave(t *testing.T, fn func(context.Context, *twophase.Tx) error) {
	k.on(func(point string) error {
		if point == "before commit a" || point == "before commit b" {
			return errors.New("unreachable")
		}
		return nil
	})
	defer k.on(nil)
	pgIs(t, k.Do(t.Context(), fn), twophase.ErrPending)
}

// recover runs recovery until the test ends.
func (k *twoPhaseBanks) recover(t testing.TB) {
	ctx, cancel := context.WithCancel(context.Background())
	result := make(chan error)
	go func() { result <- k.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		pgOK(t, <-result)
	})
}

func (k *twoPhaseBanks) prepared(t testing.TB) int {
	const query = "SELECT count(*) FROM pg_prepared_xacts WHERE database = current_database()"
	return pgInt(t, k.dbA, query) + pgInt(t, k.dbB, query)
}

// expect checks that nothing is prepared and that so much has moved from A to B.
func (k *twoPhaseBanks) expect(t testing.TB, moved int) {
	t.Helper()
	const total = "SELECT sum(balance) FROM accounts"
	got := fmt.Sprint(k.prepared(t), pgInt(t, k.dbA, total), pgInt(t, k.dbB, total))
	if want := fmt.Sprint(0, -moved, moved); got != want {
		t.Fatalf("prepared branches and the totals of A and B are %s, want %s", got, want)
	}
}
