package peers

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
)

const (
	callers  = 64
	replicas = 3
	patience = 2 * time.Minute // for a server to start, and for one op
)

var (
	tasks    = flag.Int("tasks", 20_000, "tasks in an op of single submits; one of batches has five times as many")
	handlers = flag.Int("handlers", 64*replicas, "handlers of a queue in all, a multiple of 3")

	payload = []byte(strings.Repeat("0123456789", 10)) // text, so that JSON does not widen it
)

// A queue is a store of tasks whose handlers run.
type queue interface {
	// submit returns when the store has n more tasks. The number of the caller picks the node.
	submit(ctx context.Context, caller, n int) error
	// finished asks the store whether all of its tasks are.
	finished(ctx context.Context) (bool, error)
}

// A starter makes an empty queue that calls work for each task, and lives as long as b.
type starter func(b *testing.B, work func()) queue

type row struct {
	name  string
	start starter
}

// BenchmarkSingle is durable tasks, each submitted by a call of its own.
func BenchmarkSingle(b *testing.B) {
	compare(b, *tasks, 1, clatterWith(onDisk),
		row{"asynq-everysec", asynqWith("everysec")},
		row{"asynq-always", asynqWith("always")},
		row{"river-Insert", startRiver},
		row{"jetstream-always", jetStreamWith(syncAlways)})
}

// BenchmarkBatch is durable tasks, a hundred to a call.
func BenchmarkBatch(b *testing.B) {
	compare(b, *tasks*5, 100, clatterWith(onDisk),
		row{"asynq-everysec", asynqWith("everysec")},
		row{"river-InsertManyFast", startRiver},
		row{"jetstream-always", jetStreamWith(syncAlways)})
}

// BenchmarkUnsyncedSingle is BenchmarkSingle with three copies that wait for no disk.
func BenchmarkUnsyncedSingle(b *testing.B) {
	compare(b, *tasks, 1, clatterWith(inMemory), row{"jetstream-default", jetStreamWith(syncDefault)})
}

// BenchmarkUnsyncedBatch is the same for BenchmarkBatch.
func BenchmarkUnsyncedBatch(b *testing.B) {
	compare(b, *tasks*5, 100, clatterWith(inMemory), row{"jetstream-default", jetStreamWith(syncDefault)})
}

// compare measures clatter and then each of the peers. One op is n tasks.
func compare(b *testing.B, n, batch int, clatter starter, peers ...row) {
	var ours float64
	b.Run("clatter", func(b *testing.B) { ours = measure(b, clatter, n, batch) })
	for _, peer := range peers {
		b.Run(peer.name, func(b *testing.B) {
			theirs := measure(b, peer.start, n, batch)
			if ours > 0 { // -bench may have left clatter out
				b.ReportMetric(ours/theirs, "x")
			}
		})
	}
}

// measure reports and returns how many tasks a second go from submit to ack.
func measure(b *testing.B, start starter, n, batch int) float64 {
	var unhandled atomic.Int64
	q := start(b, func() { unhandled.Add(-1) })
	op := func(n int) {
		unhandled.Store(int64(n))
		require.NoError(b, feed(b.Context(), q, n, batch))
		// The store is left alone until the handlers are through: to answer costs some more than others.
		await(b, func(ctx context.Context) error {
			if left := unhandled.Load(); left > 0 {
				return fmt.Errorf("%d of %d tasks are not handled", left, n)
			}
			if done, err := q.finished(ctx); done || err != nil {
				return err
			}
			return fmt.Errorf("%d tasks are handled, but not all are finished", n)
		})
		require.Zero(b, unhandled.Load(), "tasks ran twice")
	}
	op(n / 10)
	for b.Loop() {
		op(n)
	}
	rate := float64(b.N*n) / b.Elapsed().Seconds()
	b.ReportMetric(rate, "tasks/s")
	return rate
}

// feed submits n tasks in a closed loop: no caller has more than one batch on its way.
func feed(ctx context.Context, q queue, n, batch int) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var taken atomic.Int64
	all, ctx := errgroup.WithContext(ctx)
	for caller := range callers {
		all.Go(func() error {
			for {
				from := int(taken.Add(int64(batch))) - batch
				if from >= n {
					return nil
				}
				if err := q.submit(ctx, caller, min(batch, n-from)); err != nil {
					return err
				}
			}
		})
	}
	return all.Wait()
}

// await repeats try until it succeeds. Each try has a second, since a cluster without a leader
// may never answer.
func await(b *testing.B, try func(context.Context) error) {
	b.Helper()
	tick := time.Tick(2 * time.Millisecond)
	for began := time.Now(); ; <-tick {
		ctx, cancel := context.WithTimeout(b.Context(), time.Second)
		err := try(ctx)
		cancel()
		if err == nil {
			return
		}
		if time.Since(began) > patience {
			b.Fatal(err)
		}
	}
}
