package node_test

import (
	"fmt"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/node"
)

// BenchmarkMetricsCost compares a cluster that records the built-in metrics with one that does
// not. One op is a round of the same work on each, in alternating order, so that drift of the
// machine affects both alike. cost-% is the mean loss of throughput, which must stay below 2, and
// stderr-% is its standard error. Run it with -benchtime 200x or more.
func BenchmarkMetricsCost(b *testing.B) {
	b.Run("locks", func(b *testing.B) { compareMetrics(b, lockRound) })
	b.Run("tasks", func(b *testing.B) { compareMetrics(b, taskRound) })
}

// lockRound returns a function in which 64 callers lock and unlock 10 times each.
func lockRound(b *testing.B, nodes []*node.Node) func() {
	return func() {
		var wg sync.WaitGroup
		for w := range 64 {
			wg.Go(func() {
				m := nodes[w%3].Mutex(fmt.Sprint("lock/", w))
				for range 10 {
					h, err := m.Lock(b.Context())
					if err == nil {
						err = h.Unlock(b.Context())
					}
					if err != nil {
						b.Error(err)
						return
					}
				}
			})
		}
		wg.Wait()
	}
}

// taskRound returns a function that submits 6,400 durable tasks and waits until they have run.
func taskRound(b *testing.B, nodes []*node.Node) func() {
	const tasks = 6_400
	queues := open(b, nodes, "bench", quick)
	return func() {
		work, all := countdown(tasks)
		defer staff(b, queues, 64, work)()
		feed(b.Context(), b, queues, tasks, 100, 8)
		<-all
	}
}

func compareMetrics(b *testing.B, prepare func(*testing.B, []*node.Node) func()) {
	var rounds [2]func() // with and without metrics
	for i := range rounds {
		nodes, _ := realIn(b, seam.Env{NoMetrics: i == 1}, 3, func(_ int, c *node.Config) { c.SessionTTL = time.Minute })
		rounds[i] = prepare(b, nodes)
		rounds[i]() // opens sessions and streams
		if recorded := len(nodes[0].Activity().Calls) > 0; recorded != (i == 0) {
			b.Fatalf("cluster %d records metrics: %v", i, recorded)
		}
	}
	var n, sum, squares float64
	for first := 0; b.Loop(); first ^= 1 {
		var took [2]float64
		for _, i := range []int{first, first ^ 1} {
			began := time.Now()
			rounds[i]()
			took[i] = time.Since(began).Seconds()
		}
		cost := 100 * math.Log(took[0]/took[1]) // unlike the ratio, its mean is not biased by noise
		n, sum, squares = n+1, sum+cost, squares+cost*cost
	}
	b.ReportMetric(sum/n, "cost-%")
	b.ReportMetric(math.Sqrt(max(squares/n-sum*sum/n/n, 0)/max(n-1, 1)), "stderr-%")
}
