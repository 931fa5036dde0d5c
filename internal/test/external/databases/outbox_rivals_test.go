package databases

import (
	"flag"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/external/databases/outboxsuite"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/outbox"
	"github.com/clatter-go/clatter/workqueue/saga"
)

var outboxPrevious = flag.String("outbox.previous", "", "the test binary of this package in an earlier release")

// The open transaction stands for another relay that settles the same batch.
func TestOutboxRelaysDoNotFailEachOtherUnderASerializableDefault(t *testing.T) {
	t.Parallel()
	d := pgApp(t, "CLATTER_SQL")
	source := outboxSource{"pgx", d.dsn("pgx", "app") + " default_transaction_isolation=serializable"}
	r := outboxsuite.New(t, outboxNode(t), source.open(t), outbox.Config{})
	r.Commit(r.Mail, "once")
	rival, err := r.DB.Begin()
	require.NoError(t, err)
	defer func() { _ = rival.Rollback() }()
	var pid int
	require.NoError(t, rival.QueryRow("DELETE FROM "+r.Config.Table+" WHERE id > 0 RETURNING pg_backend_pid()").Scan(&pid))
	r.Relay()
	r.Await("the relay waits for its rival", func() bool {
		return pgInt(t, r.DB, fmt.Sprintf("SELECT count(*) FROM pg_stat_activity WHERE %d = ANY (pg_blocking_pids(pid))", pid)) > 0
	})
	require.NoError(t, rival.Commit())
	r.Commit(r.Mail, "next")
	r.Expect("once", "next")
	s, err := r.Box.Status(t.Context())
	require.NoError(t, err)
	require.Empty(t, s.Err)
}

func TestOutboxStoresTheCauseOfAParkingInAnyEncoding(t *testing.T) {
	t.Parallel()
	d, name := pgApp(t, "CLATTER_SQL"), pgName()
	exec(t, d.admin(t), "CREATE DATABASE "+name+" OWNER app ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0")
	d.name = name
	r := outboxsuite.New(t, outboxNode(t), d.open(t, "pgx"), outbox.Config{})
	orders, err := saga.Open(r.Node, "orders", saga.Config{}, saga.Step[int]{Name: "wait", Delay: time.Hour})
	require.NoError(t, err)
	for state := range 2 {
		require.NoError(t, outbox.Start(t.Context(), r.Box, r.DB, orders, "Łódź-1", state))
	}
	r.Commit(r.Mail, "unrelated")
	r.Relay()
	r.Expect("unrelated")
	require.Contains(t, r.Parked()[0].Err, `\u0141\u00f3d\u017a-1`)
}

// The earlier release creates the table. Each relay works alone for a while, and both work together.
func TestOutboxBesideARelayOfAnEarlierRelease(t *testing.T) {
	if *outboxPrevious == "" {
		t.Skip("it needs -outbox.previous; see .ci/long outbox")
	}
	for via, source := range outboxSources(t) {
		t.Run(via, func(t *testing.T) {
			n, err := node.Start(t.Context(), node.Config{
				Name: "new", Listen: "127.0.0.1:0", Expect: 1, FinalizeAfter: node.FinalizeManually, Logger: slog.New(slog.DiscardHandler),
			})
			require.NoError(t, err)
			t.Cleanup(func() { assert.NoError(t, n.Close()) })
			cfg := outbox.Config{Table: pgName(), Keep: time.Hour, Poll: 5 * time.Millisecond}
			startOld, killOld := outboxJob{source, cfg, n.Addr()}.startIn(t, *outboxPrevious)
			r := outboxsuite.New(t, n, source.open(t), cfg)
			for range 2 {
				r.Commit(r.Queue("full", workqueue.Config{MaxReady: 1}), "")
			}
			var want []string
			for _, change := range []func(){startOld, func() { r.Relay() }, killOld} {
				change()
				for _, size := range []int{1, 1500, 1, 5, 700, 20, 1, 1} {
					tx, err := r.DB.Begin()
					require.NoError(t, err)
					for range size {
						want = append(want, fmt.Sprint(len(want)))
						require.NoError(t, outbox.Submit(t.Context(), r.Box, tx, r.Mail, want[len(want)-1]))
					}
					require.NoError(t, tx.Commit())
				}
				require.NoError(t, r.Box.FlushQueue(t.Context(), "mail"))
				require.Equal(t, want, r.Tasks(r.Mail))
			}
		})
	}
}
