package saga_test

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func TestARunThatWasUndoneDoesNotShipAfterARestoreOrUnderTheSameID(t *testing.T) {
	for _, declined := range []string{"charge", "ship"} {
		inBubble(t, func(t *testing.T, n *node.Node) {
			db := sqlite(t)
			_, err := db.Exec("CREATE TABLE calls (name VARCHAR(768) NOT NULL PRIMARY KEY, dos BIGINT NOT NULL, undos BIGINT NOT NULL)")
			require.NoError(t, err)
			var backup bytes.Buffer
			call := func(ctx context.Context, c saga.Call, _ *string) error {
				if c.Key == saga.CallKey("orders", "o1", declined) && backup.Len() == 0 {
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
			handle(t, s, 1)
			require.Equal(t, errDown.Error(), execute(t, s, "o1", "").Err)
			require.Equal(t, saga.Done, execute(t, s, "o2", "").Status)
			require.NoError(t, n.Admin().Restore(t.Context(), bytes.NewReader(backup.Bytes())))
			require.Contains(t, wait(t, s, "o1").Err, saga.ErrUndone.Error(), declined)
			time.Sleep(3 * time.Second)
			require.Contains(t, execute(t, s, "o1", "again").Err, saga.ErrUndone.Error(), declined)
		})
	}
}
