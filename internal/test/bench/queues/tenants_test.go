package peers

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/clatter-go/clatter/workqueue"
)

// BenchmarkQuietTenant compares the median time from a tenant's submit to the start of its task, alone and beside
// a tenant with 100,000 waiting tasks. Three nodes have 8 workers each, and a task takes 20 ms.
func BenchmarkQuietTenant(b *testing.B) {
	for _, row := range []struct {
		name string
		cfg  workqueue.Config
	}{
		{"rate", workqueue.Config{RatePerKey: workqueue.Rate{Starts: 200}}},
		{"concurrency", workqueue.Config{ConcurrencyPerKey: 8}},
		{"no limit", workqueue.Config{}},
	} {
		b.Run(row.name, func(b *testing.B) {
			started := make(chan time.Time, 1)
			q := tenantQueue(b, row.cfg, started)
			alone := quietWait(b, q, started)

			for range 100 {
				_, err := q.SubmitSlice(b.Context(), make([]bool, 1000), workqueue.FairKey("noisy"))
				require.NoError(b, err)
			}
			for b.Loop() {
				beside := quietWait(b, q, started)
				b.ReportMetric(alone, "ms-alone")
				b.ReportMetric(beside, "ms-beside")
				b.ReportMetric(beside/alone, "ratio")
			}
		})
	}
}

// tenantQueue starts a cluster whose workers report the start of each task with the payload true.
func tenantQueue(b *testing.B, cfg workqueue.Config, started chan<- time.Time) (last *workqueue.Queue[bool]) {
	handler := func(_ context.Context, t *workqueue.Task[bool]) error {
		if t.Payload {
			started <- time.Now()
		}
		time.Sleep(20 * time.Millisecond)
		return nil
	}

	var workers errgroup.Group
	for _, n := range cluster(b, replicas, onDisk) {
		q, err := workqueue.Open[bool](n, "tenants", cfg)
		require.NoError(b, err)
		workers.Go(func() error { return q.Handle(b.Context(), handler, workqueue.Workers{N: 8}) })
		last = q
	}
	b.Cleanup(func() { require.NoError(b, workers.Wait()) })
	return last
}

// quietWait returns the median wait of 100 tasks in ms.
func quietWait(b *testing.B, q *workqueue.Queue[bool], started <-chan time.Time) float64 {
	waits := make([]float64, 100)
	for i := range waits {
		time.Sleep(time.Duration(25+i%20) * time.Millisecond)
		began := time.Now()
		_, err := q.Submit(b.Context(), true, workqueue.FairKey("quiet"))
		require.NoError(b, err)
		waits[i] = (<-started).Sub(began).Seconds() * 1000
	}
	slices.Sort(waits)
	return waits[len(waits)/2]
}
