//go:build sqlite

package nodetest_test

import (
	"database/sql"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/sqlitetest"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/outbox"
)

// outboxWithARow opens an outbox with one row, which a relay would park.
func outboxWithARow(t *testing.T, n *node.Node) (*outbox.Outbox, *sql.DB) {
	db := sqlitetest.Open(t)
	box, err := outbox.Open(t.Context(), n, db, "shop", outbox.Config{Poll: time.Second})
	require.NoError(t, err)
	t.Cleanup(box.Close)
	q := leaveQueue(t, n, "mail", workqueue.Config{})
	id, err := q.Submit(t.Context(), "no group", workqueue.Delay(time.Hour))
	require.NoError(t, err)
	require.NoError(t, outbox.Submit(t.Context(), box, db, q, "member", workqueue.InGroup(workqueue.Group{Queue: "mail", ID: id})))
	return box, db
}

func TestFaultsOfAnOutboxShowInTheLogTheMetricsAndTheDoctor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log logtest.Buffer
		n := nodetest.New(t, 1, loggingTo(&log)).Node(0)
		box, db := outboxWithARow(t, n)
		shows := func(finding, metric string) {
			t.Helper()
			time.Sleep(105 * time.Second)
			require.Regexp(t, finding, diagnosed(t, n))
			_, page := served(t, n, "/metrics")
			require.Contains(t, page, "clatter_outbox_"+metric+`{outbox="shop"} 1`+"\n")
		}
		shows(`outbox_backlog: .*1 waiting row.*Outbox.Run`, "waiting_rows")

		go func() { _ = box.Run(t.Context()) }()
		shows(`outbox_parked: .*1 parked row`, "parked_rows")
		statements := regexp.MustCompile(`(SELECT|UPDATE) [^']*`).FindAllString(diagnosed(t, n), -1)
		require.Len(t, statements, 2)
		for _, statement := range statements {
			require.NoError(t, errorOf(db.Exec(statement)))
		}
		require.NoError(t, box.Flush(t.Context()))
		synctest.Wait()
		require.Equal(t, 2, log.Count("is parked"), "the advice retries the row")

		full := leaveQueue(t, n, "full", workqueue.Config{MaxReady: 1})
		for range 2 {
			require.NoError(t, outbox.Submit(t.Context(), box, db, full, "job"))
		}
		shows(`outbox_backlog: .*queue "full".*at most 1`, "relayed_total")
		require.Equal(t, 2, log.Count("accepts no tasks now"), "once a minute")

		require.NoError(t, errorOf(db.Exec("DROP TABLE clatter_outbox")))
		shows(`outbox_unreadable: .*no such table`, "unreadable")
		require.Contains(t, log.String(), "no such table")

		box.Close()
		time.Sleep(3 * time.Minute)
		require.Contains(t, diagnosed(t, n), "warning outbox_unattended")
	})
}
