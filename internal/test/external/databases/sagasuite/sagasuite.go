// Package sagasuite tests saga.SQLOnce on any database.
package sagasuite

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/clatter-go/clatter/workqueue/saga"
)

const (
	calls   = "clatter_saga_calls"
	effects = "clatter_saga_effects"
)

// Database is a database and the way to use it.
type Database struct {
	DB        *sql.DB
	Isolation sql.IsolationLevel
	Retryable func(error) bool // the errors after which the database wants a transaction repeated
}

// Run runs the suite on new tables.
func Run(t *testing.T, d Database) {
	for _, statement := range []string{
		"DROP TABLE IF EXISTS " + calls,
		"DROP TABLE IF EXISTS " + effects,
		"CREATE TABLE " + calls + " (name VARCHAR(768) NOT NULL PRIMARY KEY, dos BIGINT NOT NULL, undos BIGINT NOT NULL)",
		"CREATE TABLE " + effects + " (name VARCHAR(64) NOT NULL, amount BIGINT NOT NULL)",
	} {
		_, err := d.DB.ExecContext(t.Context(), statement)
		must(t, err)
	}
	t.Run("every ordering", d.everyOrdering)
	t.Run("overlapping transactions", d.overlapping)
	t.Run("concurrent calls", d.concurrent)
	t.Run("unusual keys", d.unusualKeys)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (d Database) begin() (*sql.Tx, error) {
	return d.DB.BeginTx(context.Background(), &sql.TxOptions{Isolation: d.Isolation})
}

// work is what a participant does for a call, up to the commit.
func work(tx *sql.Tx, c saga.Call) (bool, error) {
	run, err := saga.SQLOnce(context.Background(), tx, calls, c)
	if run {
		amount := 1
		if c.Undo {
			amount = -1
		}
		_, err = tx.Exec(fmt.Sprintf("INSERT INTO %s VALUES ('%.32x', %d)", effects, c.Key, amount))
	}
	return run, err
}

// deliver makes a call in a transaction of its own, or in tx if that is not nil.
func (d Database) deliver(tx *sql.Tx, c saga.Call, commit bool) (run bool, err error) {
	for ; ; tx = nil {
		if tx == nil {
			if tx, err = d.begin(); err != nil {
				return false, err
			}
		}
		if run, err = work(tx, c); err == nil && commit {
			err = tx.Commit()
		} else {
			err = errors.Join(err, tx.Rollback())
		}
		if err == nil || !d.Retryable(err) {
			return run, err
		}
	}
}

// requireEffects checks how many effects of a key have committed, and their sum.
func (d Database) requireEffects(t *testing.T, key string, count, sum int) {
	t.Helper()
	var gotCount, gotSum int
	must(t, d.DB.QueryRow(fmt.Sprintf("SELECT COUNT(*), COALESCE(SUM(amount), 0) FROM %s WHERE name = '%.32x'", effects, key)).Scan(&gotCount, &gotSum))
	if gotCount != count || gotSum != sum {
		t.Errorf("%s: %d effects with sum %d, want %d with sum %d", key, gotCount, gotSum, count, sum)
	}
}

// sequences returns every string of n letters. D is a Do and U an Undo; d and u are rolled back.
func sequences(letters string, n int) []string {
	if n == 0 {
		return []string{""}
	}
	var all []string
	for _, rest := range sequences(letters, n-1) {
		for _, letter := range letters {
			all = append(all, string(letter)+rest)
		}
	}
	return all
}

func callOf(key string, letter byte) (c saga.Call, commit bool) {
	return saga.Call{Key: key, Undo: letter == 'U' || letter == 'u'}, letter == 'D' || letter == 'U'
}

// shouldRun is the specification: whether a call runs after the earlier ones.
func shouldRun(earlier string, undo bool) bool {
	return !strings.Contains(earlier, "U") && strings.Contains(earlier, "D") == undo
}

// refusal is the error that a call gets after the earlier ones.
func refusal(earlier string, undo bool) error {
	if !undo && strings.Contains(earlier, "U") {
		return saga.ErrUndone
	}
	return nil
}

func (d Database) everyOrdering(t *testing.T) {
	for _, sequence := range append(sequences("DUdu", 3), sequences("DU", 4)...) {
		for i := range sequence {
			c, commit := callOf("in turn "+sequence, sequence[i])
			run, err := d.deliver(nil, c, commit)
			if !errors.Is(err, refusal(sequence[:i], c.Undo)) || run != shouldRun(sequence[:i], c.Undo) {
				t.Errorf("%s: call %d: run is %v, error %v", sequence, i+1, run, err)
			}
		}
	}
}

// The second call begins while the first one's transaction is open, and must act on its outcome.
func (d Database) overlapping(t *testing.T) {
	for _, before := range []string{"", "D"} {
		for _, pair := range []string{"DD", "DU", "UD", "UU", "dD", "dU", "uD", "uU"} {
			key := "overlap " + before + "," + pair
			if before != "" {
				_, err := d.deliver(nil, saga.Call{Key: key}, true)
				must(t, err)
			}

			first, commit := callOf(key, pair[0])
			second, _ := callOf(key, pair[1])
			held, err := d.begin()
			must(t, err)
			_, err = work(held, first)
			must(t, err)

			late, err := d.begin()
			must(t, err)
			_, err = late.Exec("SELECT 1") // fixes PostgreSQL's snapshot before the first call commits
			must(t, err)
			var waiter sync.WaitGroup
			waiter.Go(func() {
				if run, err := d.deliver(late, second, true); !errors.Is(err, refusal(before+pair[:1], second.Undo)) ||
					run != shouldRun(before+pair[:1], second.Undo) {
					t.Errorf("%s: the second call: run is %v, error %v", key, run, err)
				}
			})

			for range 3 { // round trips in which the second call can reach the lock
				_, err = held.Exec("SELECT 1")
				must(t, err)
			}

			if commit {
				err = held.Commit()
			} else {
				err = held.Rollback()
			}
			waiter.Wait()
			must(t, err)
		}
	}
}

func (d Database) concurrent(t *testing.T) {
	for round := range 4 {
		for _, mix := range []string{"DDDD", "UUUU", "DUDU", "dDuU"} {
			key := fmt.Sprint("at once ", mix, round)
			ran := make([]bool, len(mix))
			var all sync.WaitGroup
			for i := range mix {
				all.Go(func() {
					c, commit := callOf(key, mix[i])
					run, err := d.deliver(nil, c, commit)
					ran[i] = run && commit && !c.Undo
					if err != nil && (c.Undo || !errors.Is(err, refusal(mix, false))) {
						t.Errorf("%s: %v", key, err)
					}
				})
			}
			all.Wait()
			switch {
			case mix == "DDDD":
				d.requireEffects(t, key, 1, 1)
			case slices.Contains(ran, true): // a Do came first, so one Undo has reversed it
				d.requireEffects(t, key, 2, 0)
			default:
				d.requireEffects(t, key, 0, 0)
			}
		}
	}
}

// No collation may take one key for another, and no key may end the statement.
func (d Database) unusualKeys(t *testing.T) {
	for _, key := range []string{"a", "A", "a ", "ä", "%41", "a'); --", `a\`, "a\x00", "\xff", "?", "$1", strings.Repeat("Z", 256)} {
		for _, want := range []bool{true, false} {
			run, err := d.deliver(nil, saga.Call{Key: key}, true)
			must(t, err)
			if run != want {
				t.Errorf("key %q: run is %v, want %v", key, run, want)
			}
		}
	}
}
