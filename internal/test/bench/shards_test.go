package main

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/client/v3/concurrency"

	shards "github.com/clatter-go/clatter/workqueue/shard"
)

const (
	shardCount = 10_000
	shardNodes = 20
	shardMoves = shardCount / shardNodes // all shards of one node
	shardLease = 10 * time.Second
)

// ownership records when shards start and stop.
type ownership struct {
	mu      sync.Mutex
	starts  int
	stopped [shardCount]time.Time
	gaps    []time.Duration
}

func (o *ownership) start(i int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.starts++; !o.stopped[i].IsZero() {
		o.gaps = append(o.gaps, time.Since(o.stopped[i]))
	}
}

func (o *ownership) stop(i int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.stopped[i] = time.Now()
}

// phase calls begin, and waits for so many starts. It returns the seconds that took, and the sorted gaps.
func (o *ownership) phase(b *testing.B, starts int, begin func()) (float64, []time.Duration) {
	o.mu.Lock()
	o.starts, o.gaps = 0, nil
	o.mu.Unlock()
	began := time.Now()
	for begin(); time.Since(began) < 3*time.Minute; <-time.After(5 * time.Millisecond) {
		o.mu.Lock()
		done, gaps := o.starts >= starts, o.gaps
		o.mu.Unlock()
		if done {
			return time.Since(began).Seconds(), slices.Sorted(slices.Values(gaps))
		}
	}
	b.Fatal("the shards have not started")
	return 0, nil
}

func reportShards(b *testing.B, first float64, gaps []time.Duration) {
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(first, "first-s")
	b.ReportMetric(gaps[len(gaps)/2].Seconds()*1000, "gap-p50-ms")
	b.ReportMetric(gaps[len(gaps)*99/100].Seconds()*1000, "gap-p99-ms")
}

func noError(b *testing.B, err error) {
	if b.Helper(); err != nil {
		b.Fatal(err)
	}
}

// BenchmarkShards runs each system once, so use -benchtime 1x. Both move ten shards every 100 ms.
func BenchmarkShards(b *testing.B) {
	b.Run("clatter", clatterShards)
	b.Run("etcd", etcdShards)
}

func clatterShards(b *testing.B) {
	ctx, o := b.Context(), new(ownership)
	var runs sync.WaitGroup
	defer runs.Wait()
	c, err := newClatter(b.TempDir())
	defer func() { noError(b, c.stop()) }()
	noError(b, err)
	noError(b, c.add(ctx, members, false))
	noError(b, c.grow(ctx, shardNodes, true))
	groups := make([]*shards.Group, shardNodes)
	first, _ := o.phase(b, shardCount, func() {
		for i, n := range c.nodes {
			groups[i], err = shards.Open(n, "bench", shards.Config{Count: shardCount, TTL: shardLease})
			noError(b, err)
			runs.Go(func() {
				_ = groups[i].Run(ctx, func(ctx context.Context, s *shards.Shard) error { // it ends with the node
					o.start(s.Index())
					<-ctx.Done()
					o.stop(s.Index())
					return nil
				})
			})
		}
	})
	g := groups[0]
	<-time.After(2 * time.Second)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, gaps := o.phase(b, shardMoves, func() { noError(b, g.Drain(ctx, memberName(shardNodes-1))) })
	runtime.ReadMemStats(&after)
	reportShards(b, first, gaps)
	b.ReportMetric(float64(after.TotalAlloc-before.TotalAlloc)/shardMoves/1000, "kB/move")
	b.ReportMetric(float64(after.NumGC-before.NumGC), "move-GCs") // one delayed batch is 2% of the moves

	status, err := g.Status(ctx)
	noError(b, err)
	const lookups = 1_000_000
	began := time.Now()
	for i := 0; i < lookups && err == nil; i++ {
		_, err = g.Owner(ctx, status.Shards[i%shardCount].Name)
	}
	b.ReportMetric(float64(time.Since(began))/lookups, "owner-ns")
	noError(b, err)

	dead := c.nodes[shardNodes-2]
	lost := status.Nodes[slices.IndexFunc(status.Nodes, func(n shards.NodeInfo) bool { return n.Name == dead.Name() })].Shards
	failover, _ := o.phase(b, lost, func() { noError(b, dead.Close()) })
	b.ReportMetric(failover, "failover-s")
}

// embedEtcd starts three members in this process.
func embedEtcd(b *testing.B) (all []member) {
	l, err := newLayout("etcd", b.TempDir())
	noError(b, err)
	for l.Number = range members {
		m, err := joinEtcd(b.Context(), l)
		noError(b, err)
		b.Cleanup(func() {
			m.(etcdMember).Server.HardStop() // Close alone would first try to transfer the leadership
			m.(etcdMember).Close()
		})
		all = append(all, m)
	}
	return all
}

// etcdShards gives etcd its best case: each election has one candidate, and a second only before a move.
func etcdShards(b *testing.B) {
	ctx, o := b.Context(), new(ownership)
	all := embedEtcd(b)
	sessions := make([]*concurrency.Session, shardNodes)
	for i := range sessions {
		member, err := all[i%members].client(ctx)
		noError(b, err)
		defer func() { _ = member.(*etcdClient).client.Close() }() // it always reports that its context has ended
		sessions[i], err = concurrency.NewSession(member.(*etcdClient).client)
		noError(b, err)
		defer sessions[i].Orphan()
	}
	campaign := func(i, node int) (*concurrency.Election, error) {
		e := concurrency.NewElection(sessions[node%shardNodes], fmt.Sprint("/bench/", i))
		defer o.start(i)
		return e, e.Campaign(ctx, "")
	}
	leaders := make([]*concurrency.Election, shardCount)
	first, _ := o.phase(b, shardCount, func() {
		noError(b, parallel(shardCount, 1000, func(i int) (err error) {
			leaders[i], err = campaign(i, i)
			return err
		}))
	})
	_, gaps := o.phase(b, shardMoves, func() {
		noError(b, parallel(2*shardMoves, 2*shardMoves, func(i int) error {
			if i >= shardMoves {
				_, err := campaign(i-shardMoves, i+1)
				return err
			}
			<-time.After(2*time.Second + time.Duration(i/10)*100*time.Millisecond)
			o.stop(i)
			return leaders[i].Resign(ctx)
		}))
	})
	reportShards(b, first, gaps)
}
