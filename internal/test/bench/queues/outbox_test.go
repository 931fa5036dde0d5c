package peers

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/outbox"
)

// BenchmarkOutboxRate is tasks that each commit in a transaction of their own, on one PostgreSQL server.
func BenchmarkOutboxRate(b *testing.B) {
	db := startPostgres(b)
	compare(b, *tasks, 1, outboxOn(db, outbox.Config{}, true),
		row{"river-InsertTx", riverTxOn(db)},
		row{"clatter-Keep", outboxOn(db, outbox.Config{Table: "kept", Keep: time.Hour}, true)})
}

// BenchmarkOutboxLatency is the time from the return of a commit to the start of an idle handler.
func BenchmarkOutboxLatency(b *testing.B) {
	db := startPostgres(b)
	for _, r := range []row{
		{"clatter", outboxOn(db, outbox.Config{}, true)},
		{"clatter-no-Wake", outboxOn(db, outbox.Config{Table: "polled"}, false)}, // a table belongs to one cluster
		{"river-InsertTx", riverTxOn(db)},
	} {
		b.Run(r.name, func(b *testing.B) {
			started := make(chan time.Time, 1)
			q := r.start(b, func() { started <- time.Now() })
			var waits []time.Duration
			for b.Loop() {
				for caller := range 51 {
					<-time.After(30 * time.Millisecond)
					require.Empty(b, started, "a task ran twice")
					require.NoError(b, q.submit(b.Context(), caller, 1))
					committed := time.Now()
					waits = append(waits, (<-started).Sub(committed))
				}
			}
			slices.Sort(waits)
			b.ReportMetric(waits[len(waits)/2].Seconds()*1000, "p50-ms")
			b.ReportMetric(waits[len(waits)*9/10].Seconds()*1000, "p90-ms")
		})
	}
}

// outboxQueue is three nodes with disks, each of which submits, relays and works.
type outboxQueue struct {
	clatterQueue
	boxes []*outbox.Outbox
	db    *pgxpool.Pool
	wake  bool
}

func outboxOn(db *pgxpool.Pool, cfg outbox.Config, wake bool) starter {
	return func(b *testing.B, work func()) queue {
		q := outboxQueue{db: db, wake: wake}
		var relays errgroup.Group
		for _, n := range cluster(b, replicas, onDisk) {
			box, err := outbox.Open(b.Context(), n, stdlib.OpenDBFromPool(db), "bench", cfg)
			require.NoError(b, err)
			relays.Go(func() error { return box.Run(b.Context()) })
			q.boxes = append(q.boxes, box)
			q.clatterQueue = append(q.clatterQueue, handle(b, n, workqueue.Config{Lease: time.Minute}, *handlers/replicas, work))
		}
		b.Cleanup(func() { require.NoError(b, relays.Wait()) })
		return q
	}
}

func (q outboxQueue) submit(ctx context.Context, caller, _ int) error {
	i := caller % replicas
	if q.wake {
		defer q.boxes[i].Wake()
	}
	return pgx.BeginFunc(ctx, q.db, func(tx pgx.Tx) error {
		return outbox.Submit(ctx, q.boxes[i], outbox.Pgx(tx), q.clatterQueue[i], payload)
	})
}

func (q outboxQueue) finished(ctx context.Context) (bool, error) {
	if err := q.boxes[0].Flush(ctx); err != nil {
		return false, err
	}
	return q.clatterQueue.finished(ctx)
}

type riverTxQueue struct{ riverQueue }

func riverTxOn(db *pgxpool.Pool) starter {
	return func(b *testing.B, work func()) queue { return riverTxQueue{riverOn(b, db, work)} }
}

func (q riverTxQueue) submit(ctx context.Context, _, _ int) error {
	return pgx.BeginFunc(ctx, q.db, func(tx pgx.Tx) error {
		_, err := q.client.InsertTx(ctx, tx, riverTask{string(payload)}, nil)
		return err
	})
}
