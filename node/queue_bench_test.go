package node_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// quick is a durable queue whose claims do not expire in the middle.
var quick = workqueue.Config{Lease: time.Minute, Retention: time.Second, MaxReady: 10_000_000}

// open opens a queue on each of the nodes.
func open(b *testing.B, nodes []*node.Node, name string, cfg workqueue.Config) (queues []*workqueue.Queue[[]byte]) {
	for _, n := range nodes {
		q, err := workqueue.Open[[]byte](n, name, cfg)
		require.NoError(b, err)
		queues = append(queues, q)
	}
	return queues
}

// staff runs that many workers at each of the queues until the returned function is called.
func staff(b *testing.B, queues []*workqueue.Queue[[]byte], workers int, work func()) (dismiss func()) {
	ctx, cancel := context.WithCancel(b.Context())
	var wg sync.WaitGroup
	for _, q := range queues {
		wg.Go(func() {
			_ = q.Handle(ctx, func(context.Context, *workqueue.Task[[]byte]) error { work(); return nil }, workqueue.Workers{N: workers})
		})
	}
	return func() { cancel(); wg.Wait() }
}

// countdown returns a function to be called n times, and a channel that the last call closes.
func countdown(n int) (func(), chan struct{}) {
	var done atomic.Int64
	all := make(chan struct{})
	return func() {
		if done.Add(1) == int64(n) {
			close(all)
		}
	}, all
}

// feed submits n tasks in batches, from 64 callers spread over the queues. It returns early
// when ctx ends.
func feed(ctx context.Context, b *testing.B, queues []*workqueue.Queue[[]byte], n, batch, size int) {
	var next atomic.Int64
	var submitters sync.WaitGroup
	payload := make([]byte, size)
	for w := range 64 {
		submitters.Go(func() {
			for {
				from := int(next.Add(int64(batch))) - batch
				if from >= n {
					return
				}
				_, err := queues[w%len(queues)].SubmitAll(ctx, func(yield func([]byte, []workqueue.TaskOption) bool) {
					for k := from; k < min(from+batch, n) && yield(payload, nil); k++ {
					}
				})
				if ctx.Err() != nil {
					return
				}
				if err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	submitters.Wait()
}

// BenchmarkDurableTasks is submit to ack; one op is one task.
func BenchmarkDurableTasks(b *testing.B) { submitToAck(b, cluster) }

// BenchmarkTasksInMemory is the same on nodes without a Dir: a majority has each task in memory.
// 40 000 a second is what it has to reach, in batches or not.
func BenchmarkTasksInMemory(b *testing.B) {
	submitToAck(b, func(b *testing.B) []*node.Node {
		nodes, _ := real(b, 3, func(_ int, c *node.Config) { c.Dir, c.SessionTTL = "", time.Minute })
		return nodes
	})
}

func submitToAck(b *testing.B, start func(b *testing.B) []*node.Node) {
	for _, batch := range []int{1, 100} {
		b.Run(fmt.Sprintf("callers=64/batch=%d", batch), func(b *testing.B) {
			queues := open(b, start(b), "bench", quick)
			work, all := countdown(b.N)
			defer staff(b, queues, 64, work)()
			b.ReportAllocs()
			b.ResetTimer()
			feed(b.Context(), b, queues, b.N, batch, 8)
			<-all
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "op/s")
		})
	}
}

// BenchmarkClaims is what it brings that a node claims and acknowledges many tasks with one
// command: Handle beside six loops that reserve one task at a time. Both work off b.N tasks that
// are there already. Thirty times as many a second is what it has to reach.
func BenchmarkClaims(b *testing.B) {
	queues := open(b, cluster(b), "claims", quick)
	rate := func(start func(work func()) (dismiss func())) float64 {
		feed(b.Context(), b, queues, b.N, 100, 8)
		work, all := countdown(b.N)
		began := time.Now()
		defer start(work)()
		<-all
		return float64(b.N) / time.Since(began).Seconds()
	}
	single := rate(func(work func()) func() { return reservers(b, queues, 6, work) })
	many := rate(func(work func()) func() { return staff(b, queues, 64, work) })
	b.ReportMetric(single, "op/s-single")
	b.ReportMetric(many, "op/s-many")
	b.ReportMetric(many/single, "x-of-single")
}

// reservers are loops that take one task at a time until the returned function is called.
func reservers(b *testing.B, queues []*workqueue.Queue[[]byte], loops int, work func()) (dismiss func()) {
	ctx, cancel := context.WithCancel(b.Context())
	var wg sync.WaitGroup
	for i := range loops {
		wg.Go(func() {
			for ctx.Err() == nil {
				r, err := queues[i%len(queues)].Reserve(ctx, time.Minute)
				if err == nil && r.Ack(ctx) == nil {
					work()
				}
			}
		})
	}
	return func() { cancel(); wg.Wait() }
}

// BenchmarkIdleTask is one task at a time on an idle cluster: submit on one node until a handler
// starts on another. The next one is submitted when the end of the last is committed.
func BenchmarkIdleTask(b *testing.B) {
	queues := open(b, cluster(b), "idle", quick)
	started := make(chan struct{}, 1)
	defer staff(b, queues[1:2], 4, func() { started <- struct{}{} })()
	var took sample
	for b.Loop() {
		began := time.Now()
		id, err := queues[0].Submit(b.Context(), nil)
		require.NoError(b, err)
		<-started
		took = append(took, time.Since(began))
		_, err = queues[0].Wait(b.Context(), id)
		require.NoError(b, err)
	}
	took.report(b, "started")
}

// BenchmarkSleepingTasks is tasks that wait for 1 ms, all submitted on one node, worked on there
// alone and then on all three: three times the rate of one would be 100 %. One op is one
// task in each of the two.
func BenchmarkSleepingTasks(b *testing.B) {
	for _, workers := range []int{4, 16} {
		b.Run(fmt.Sprintf("workers=%d", workers), func(b *testing.B) {
			queues := open(b, cluster(b), "sleepers", quick)
			rate := func(n int) float64 {
				feed(b.Context(), b, queues[:1], b.N, 100, 64)
				nap, all := countdown(b.N)
				began := time.Now()
				defer staff(b, queues[:n], workers, func() { <-time.After(time.Millisecond); nap() })()
				<-all
				return float64(b.N) / time.Since(began).Seconds()
			}
			one, three := rate(1), rate(3)
			b.ReportMetric(one, "op/s-1-node")
			b.ReportMetric(three, "op/s-3-nodes")
			b.ReportMetric(100*three/(3*one), "%-of-three")
		})
	}
}

// follower returns a node that does not lead.
func follower(b *testing.B, nodes []*node.Node) *node.Node {
	for _, n := range nodes {
		s, err := n.Status(b.Context())
		require.NoError(b, err)
		if s.Leader != "" && s.Leader != n.Name() {
			return n
		}
	}
	require.Fail(b, "nobody follows")
	return nil
}

// BenchmarkLockBesideTasks is lock and unlock of a name of its own by one caller at a follower,
// while 64 others keep a durable queue as busy as they can. One op is both. With the queue in another
// cluster on the same machine it is what a raft group of their own for tasks could gain at most.
func BenchmarkLockBesideTasks(b *testing.B) {
	for _, c := range []struct {
		name  string
		batch int
		apart bool
	}{{name: "none"}, {name: "single", batch: 1}, {name: "single/apart", batch: 1, apart: true}, {name: "batches", batch: 100}, {name: "batches/apart", batch: 100, apart: true}} {
		b.Run(c.name, func(b *testing.B) {
			nodes := cluster(b)
			busy := nodes
			if c.apart {
				busy = cluster(b)
			}
			queues := open(b, busy, "load", quick)
			var worked atomic.Int64
			defer staff(b, queues, 64, func() { worked.Add(1) })()
			ctx, cancel := context.WithCancel(b.Context())
			var load sync.WaitGroup
			if c.batch > 0 {
				load.Go(func() { feed(ctx, b, queues, 1<<30, c.batch, 100) })
			}
			var took sample
			locker := follower(b, nodes) // at the leader it takes half as long
			from, since := worked.Load(), time.Now()
			for b.Loop() {
				began := time.Now()
				h, err := locker.Mutex("own").Lock(b.Context())
				require.NoError(b, err)
				require.NoError(b, h.Unlock(b.Context()))
				took = append(took, time.Since(began))
			}
			b.ReportMetric(float64(worked.Load()-from)/time.Since(since).Seconds(), "tasks/s")
			cancel()
			load.Wait()
			took.report(b, "locked")
		})
	}
}

// snapshots hears in the log of a node how its last snapshot went.
type snapshots struct {
	slog.Handler
	mu           sync.Mutex // guards what follows
	bytes        int64
	still, after time.Duration
}

func (s *snapshots) Enabled(context.Context, slog.Level) bool { return true }

func (s *snapshots) Handle(_ context.Context, r slog.Record) error {
	if r.Message != "consensus: a snapshot is on disk" {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r.Attrs(func(a slog.Attr) bool {
		switch a.Key {
		case "bytes":
			s.bytes = a.Value.Int64()
		case "still":
			s.still = a.Value.Duration()
		case "after":
			s.after = a.Value.Duration()
		}
		return true
	})
	return nil
}

// next writes until another snapshot is on disk, and reports it: for how long the machine stood
// still to be encoded, and how long it took in all.
func (s *snapshots) next(b *testing.B, n *node.Node) {
	s.mu.Lock()
	s.bytes = 0
	s.mu.Unlock()
	for value := make([]byte, 60<<10); ; {
		s.mu.Lock()
		if s.bytes > 0 {
			b.ReportMetric(float64(s.bytes)/(1<<20), "MiB-snapshot")
			b.ReportMetric(s.still.Seconds()*1000, "ms-standstill")
			b.ReportMetric(s.after.Seconds()*1000, "ms-to-disk")
			s.mu.Unlock()
			return
		}
		s.mu.Unlock()
		_, err := n.KV("").Put(b.Context(), "fill", value)
		require.NoError(b, err)
	}
}

// BenchmarkMillionTasks is what a million tasks of 100 bytes that wait in a durable queue cost:
// memory, what they take from the rate of single submits by 64 callers, and their snapshot. It
// has no ops.
func BenchmarkMillionTasks(b *testing.B) {
	const tasks, probe = 1_000_000, 30_000
	made := &snapshots{Handler: slog.DiscardHandler}
	nodes, _ := real(b, 3, func(i int, c *node.Config) {
		if c.SessionTTL = time.Minute; i == 0 {
			c.Logger = slog.New(made)
		}
	})
	queues := open(b, nodes, "many", quick)
	rate := func() float64 {
		began := time.Now()
		feed(b.Context(), b, queues, probe, 1, 100)
		return probe / time.Since(began).Seconds()
	}
	rate() // buffers and logs have their size
	before, empty := memory(), rate()
	feed(b.Context(), b, queues, tasks-probe, 1000, 100)
	b.ReportMetric((memory()-before)/3, "MiB/node")
	full := rate()
	b.ReportMetric(empty, "op/s-empty")
	b.ReportMetric(full, "op/s-full")
	b.ReportMetric(100*full/empty, "%-of-empty")
	made.next(b, nodes[0])
}
