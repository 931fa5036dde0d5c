package sqlite

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

var errDown = errors.New("service down")

func withNode(t *testing.T, fn func(*testing.T, *node.Node)) {
	synctest.Test(t, func(t *testing.T) { fn(t, nodetest.Single(t)) })
}

// handle runs one worker until the test ends.
func handle(t *testing.T, s *saga.Saga[string]) {
	done := make(chan error)
	go func() { done <- s.Handle(t.Context(), workqueue.Workers{N: 1}) }()
	t.Cleanup(func() { require.NoError(t, <-done) })
}

func wait(t *testing.T, s *saga.Saga[string], id string) saga.Run[string] {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	run, err := s.Wait(ctx, id)
	require.NoError(t, err)
	return run
}

func execute(t *testing.T, s *saga.Saga[string], id, state string) saga.Run[string] {
	t.Helper()
	require.NoError(t, s.Start(t.Context(), id, state))
	return wait(t, s, id)
}

func TestARunThatWasUndoneDoesNotShipAfterARestoreOrUnderTheSameID(t *testing.T) {
	for _, declined := range []string{"charge", "ship"} {
		withNode(t, func(t *testing.T, n *node.Node) {
			db := onDisk(t)
			_, err := db.Exec("CREATE TABLE calls (name VARCHAR(768) NOT NULL PRIMARY KEY, dos BIGINT NOT NULL, undos BIGINT NOT NULL)")
			require.NoError(t, err)
			var backup bytes.Buffer
			call := func(ctx context.Context, c saga.Call, _ *string) error {
				if c.Key == "orders/o1/"+declined && backup.Len() == 0 {
					return saga.Fail(errors.Join(errDown, n.Admin().Snapshot(ctx, &backup)))
				}
				tx, err := db.BeginTx(ctx, nil)
				if err != nil {
					return err
				}
				if _, err := saga.SQLOnce(ctx, tx, "calls", c); err != nil {
					return errors.Join(err, tx.Rollback())
				}
				return tx.Commit()
			}
			s, err := saga.Open(n, "orders", saga.Config{Retain: time.Second},
				saga.Step[string]{Name: "charge", Do: call, Undo: call}, saga.Step[string]{Name: "ship", Do: call, Final: true})
			require.NoError(t, err)
			handle(t, s)
			require.Equal(t, errDown.Error(), execute(t, s, "o1", "").Err)
			require.Equal(t, saga.Done, execute(t, s, "o2", "").Status)
			require.NoError(t, n.Admin().Restore(t.Context(), bytes.NewReader(backup.Bytes())))
			require.Contains(t, wait(t, s, "o1").Err, saga.ErrUndone.Error(), declined)
			time.Sleep(3 * time.Second)
			require.Contains(t, execute(t, s, "o1", "again").Err, saga.ErrUndone.Error(), declined)
		})
	}
}

func TestARunThatHasShippedIsNotRefundedAfterARestoreOrUnderTheSameID(t *testing.T) {
	for _, final := range []bool{true, false} {
		withNode(t, func(t *testing.T, n *node.Node) {
			db := onDisk(t)
			_, err := db.Exec("CREATE TABLE calls (name VARCHAR(768) NOT NULL PRIMARY KEY, dos BIGINT NOT NULL, undos BIGINT NOT NULL)")
			require.NoError(t, err)
			call := func(ctx context.Context, c saga.Call, _ *string) error {
				tx, err := db.BeginTx(ctx, nil)
				if err != nil {
					return err
				}
				if _, err := saga.SQLOnce(ctx, tx, "calls", c); err != nil {
					return errors.Join(err, tx.Rollback())
				}
				return tx.Commit()
			}
			ship := func(ctx context.Context, c saga.Call, state *string) error {
				if err := call(ctx, c, state); err != nil || *state == "" {
					return err
				}
				return saga.Fail(errDown)
			}
			s, err := saga.Open(n, "orders", saga.Config{Timeout: 5 * time.Second}, saga.Step[string]{Name: "charge", Do: call, Undo: call},
				saga.Step[string]{Name: "approve", Signal: saga.SignalRequired}, saga.Step[string]{Name: "ship", Do: ship, Final: final})
			require.NoError(t, err)
			approved := func(id, state string) saga.Status {
				require.NoError(t, s.Start(t.Context(), id, state))
				require.NoError(t, s.Signal(t.Context(), id, "approve", ""))
				return wait(t, s, id).Status
			}
			require.NoError(t, s.Start(t.Context(), "restored", ""))
			var backup bytes.Buffer
			require.NoError(t, n.Admin().Snapshot(t.Context(), &backup))
			handle(t, s)
			require.Equal(t, saga.Done, approved("restored", ""))
			require.Equal(t, saga.Done, approved("repeated", ""))
			require.Equal(t, saga.Undone, approved("own failure", "fail"))

			require.NoError(t, n.Admin().Restore(t.Context(), &backup))
			for _, id := range []string{"restored", "repeated"} {
				run := execute(t, s, id, "")
				require.Equal(t, saga.Stuck, run.Status, id)
				require.Contains(t, run.Err, saga.ErrCompleted.Error())
			}
			require.Equal(t, saga.Undone, execute(t, s, "own failure", "fail").Status)
			require.Equal(t, saga.Undone, execute(t, s, "never approved", "").Status)
		})
	}
}
