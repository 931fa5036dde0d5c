package databases

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clatter-go/clatter/consensus/twophase"
)

// The ends of three branches miss the standby, and PostgreSQL reports each as a success. Recovery
// has also seen them gone before the failover brings them back.
func TestTwoPhaseSurvivesAFailoverToASynchronousStandby(t *testing.T) {
	t.Parallel()
	for _, driver := range pgDrivers {
		t.Run(driver, func(t *testing.T) {
			t.Parallel()
			pair := newPGPair(t)
			s := newTwoPhaseScene(t, driver, pair.pgDatabase)
			s.leave(t, s.move(2))
			decide, results := make(chan struct{}), make(chan error, 2)
			var voted atomic.Int32
			for account, result := range []error{nil, errors.New("overdrawn")} {
				go func() {
					results <- s.Do(t.Context(), func(ctx context.Context, tx *twophase.Tx) error {
						err := s.move(account)(ctx, tx)
						voted.Add(1)
						<-decide
						return errors.Join(err, result)
					})
				}()
			}
			waitUntil(t, "all have voted", func() bool { return voted.Load() == 2 })
			pair.cutReplication(t)
			close(decide)
			s.recover(t)
			admin := pair.primary.open(t, driver)
			waitUntil(t, "the records are deleted", func() bool {
				exec(t, admin, "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
				return len(results) == 2 && len(s.status(t).Decided)+s.prepared(t) == 0
			})
			if n := pgInt(t, pair.standby.admin(t), "SELECT sum(balance) FROM accounts"); n != 0 {
				t.Fatalf("the standby has %d commits", n)
			}
			pair.failOver(t)
			must(t, s.Do(t.Context(), s.move(3)))
			s.dbB = pair.admin(t)
			waitUntil(t, "the branches are finished again", func() bool { return s.prepared(t) == 0 })
			s.expect(t, 3)
		})
	}
}

func TestTwoPhaseReportsWhatAnAsynchronousFailoverLoses(t *testing.T) {
	t.Parallel()
	pair := newPGPair(t)
	s := newTwoPhaseScene(t, "pgx", pair.pgDatabase)
	// The standby misses this commit, and the next transaction makes the coordinator forget it.
	must(t, s.transferThen(t, func() error {
		pair.makeAsynchronous(t)
		pair.cutReplication(t)
		return nil
	}))
	must(t, s.Do(t.Context(), s.move(2)))
	admin := pair.admin(t)
	pgIs(t, s.transferThen(t, func() error {
		pair.failOver(t)
		for range 10 { // one of these commits under the lost branch's transaction ID
			exec(t, admin, "INSERT INTO ledger VALUES (random())")
		}
		return nil
	}), twophase.ErrHeuristic)
	s.dbB = admin
	s.recover(t)
	waitUntil(t, "the forgotten branch is left to an operator", func() bool {
		doubts := s.status(t).Report.InDoubt
		return len(doubts) == 1 && doubts[0].State == twophase.StateUnknown
	})
	s.byHand(t, "COMMIT")
	s.expectLost(t, 1)
}

// silencer forwards connections to a database. After silence, those that exist lose everything.
func silencer(t *testing.T, d pgDatabase) (route pgDatabase, silence func()) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	var generation atomic.Int32
	forward := func(from, to net.Conn, born int32) {
		defer func() { _ = to.Close() }()
		for buf := make([]byte, 4096); ; {
			n, err := from.Read(buf)
			if err != nil {
				return
			}
			if generation.Load() == born {
				_, _ = to.Write(buf[:n]) // the other direction notices a failure
			}
		}
	}
	go func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			if out, err := net.Dial("tcp", d.hosts); err == nil {
				go forward(in, out, generation.Load())
				go forward(out, in, generation.Load())
			}
		}
	}()
	return pgDatabase{hosts: l.Addr().String(), name: d.name}, func() { generation.Add(1) }
}

func TestTwoPhaseGivesUpSilentConnections(t *testing.T) {
	t.Parallel()
	for _, driver := range pgDrivers {
		t.Run(driver, func(t *testing.T) {
			t.Parallel()
			b := newPGDatabase(t, pgB)
			route, silence := silencer(t, b)
			s := newTwoPhaseScene(t, driver, b, route)
			pool := s.dbB
			pool.SetMaxOpenConns(10)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			s.on(func(point string) error {
				if point == "before commit b" {
					cancel()
				}
				return nil
			})
			pgIs(t, s.Do(ctx, func(ctx context.Context, tx *twophase.Tx) error {
				defer s.recover(t)
				defer silence()
				for range 9 { // one timeout for each idle connection would take too long
					conn, err := pool.Conn(ctx)
					must(t, err)
					defer func() { must(t, conn.Close()) }()
				}
				return s.move(1)(ctx, tx)
			}), twophase.ErrPending)
			s.dbB = b.open(t, driver)
			waitUntil(t, "it is committed", func() bool { return s.prepared(t)+pool.Stats().InUse == 0 })
			s.expect(t, 1)

			silence()
			ctx, cancel = context.WithTimeout(t.Context(), 200*time.Millisecond)
			defer cancel()
			pgIs(t, s.Do(ctx, func(ctx context.Context, tx *twophase.Tx) error {
				return s.b.Prepare(ctx, tx, pgRun("SELECT pg_sleep(60)"))
			}), twophase.ErrAborted)
		})
	}
}
