package sqlite

import (
	"context"
	"database/sql"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	sqlitedriver "github.com/ncruces/go-sqlite3/driver"
	"github.com/ncruces/go-sqlite3/vfs/memdb"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue/outbox"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func TestTheSagaStartsOfADistantRelayShareTheirRoundTrips(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const trip, starts = 150 * time.Millisecond, 32
		c := nodetest.New(t, 3, nodetest.Links(memnet.Rule{Delay: trip / 2}), nodetest.Configure(func(_ int, c *node.Config) {
			c.Pace, c.SessionTTL = node.LAN, 10*time.Second
		}))
		n := c.Node((c.Index(c.WaitLeader(t.Context())) + 1) % 3)

		file, err := (&sqlitedriver.SQLite{}).OpenConnector(memdb.TestDB(t))
		require.NoError(t, err)
		db := sql.OpenDB(file)
		db.SetMaxOpenConns(1)
		defer func() { require.NoError(t, db.Close()) }()

		box, err := outbox.Open(t.Context(), n, db, "shop", outbox.Config{})
		require.NoError(t, err)
		defer box.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		var relay sync.WaitGroup
		defer relay.Wait()
		defer cancel()
		relay.Go(func() { _ = box.Run(ctx) })

		orders, err := saga.Open(n, "orders", saga.Config{}, saga.Step[int]{Name: "a", Delay: time.Second})
		require.NoError(t, err)
		relayStarts := func(count int) time.Duration {
			tx, err := db.BeginTx(ctx, nil)
			require.NoError(t, err)
			for i := range count {
				require.NoError(t, outbox.Start(ctx, box, tx, orders, fmt.Sprint(i), i))
			}
			require.NoError(t, tx.Commit())

			began := time.Now()
			require.NoError(t, box.Flush(ctx))
			return time.Since(began)
		}

		relayStarts(1) // so the batch below repeats one start
		require.Less(t, relayStarts(starts), 12*trip)
		info, err := saga.Inspect(n).Saga(ctx, "orders")
		require.NoError(t, err)
		require.Equal(t, starts, info.Active)
	})
}
