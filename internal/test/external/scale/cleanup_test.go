package scale

import (
	"context"
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

func usage(ctx context.Context, tb testing.TB, n *node.Node, name node.Limit) int64 {
	all, err := n.Admin().Limits(ctx)
	require.NoError(tb, err)
	for _, l := range all {
		if l.Name == name {
			return l.Used
		}
	}
	return 0
}

// awaitUsage returns when at most so much of a limit is used.
func (c *cluster) awaitUsage(name node.Limit, most int64) {
	for usage(c.ctx, c.tb, c.at(0), name) > most {
		time.Sleep(20 * time.Millisecond)
	}
}

// countDeletes watches all keys from now on. The function waits for n deletions, and returns how many
// came before the watch ended.
func (c *cluster) countDeletes(at *node.Node, n int) func() int {
	rev, err := at.KV("").Append(c.ctx, "mark/", nil)
	require.NoError(c.tb, err)
	seen := make(chan int, 1)
	go func() {
		deleted := 0
		for change, err := range at.KV("").Watch(c.ctx, "key/", kv.From(rev.Rev)) {
			if change.Kind == kv.Delete {
				deleted++
			}
			if err != nil || deleted == n {
				break
			}
		}
		seen <- deleted
	}()
	return func() int { return <-seen }
}

func BenchmarkEndOfSessionWithKeys(b *testing.B) {
	c, value := startCluster(b), make([]byte, *valueSize)
	owner := c.at(c.leader())
	require.NoError(b, owner.Admin().SetLimit(c.ctx, node.LimitKeys, int64(*size)+10))
	s, err := owner.Session(c.ctx, time.Minute)
	require.NoError(b, err)
	c.forKeys(owner, *size, func(tx *kv.Tx, key string) { tx.Put(key, value, kv.Ephemeral(s)) })
	atVoter, atClient := c.countDeletes(c.at(c.leader()+2), *size), c.countDeletes(c.join(true), *size)
	c.witness(func() {
		require.NoError(b, s.Close(c.ctx))
		c.awaitUsage(node.LimitKeys, 10)
	}).report(b, "end")
	b.ReportMetric(float64(atVoter())/float64(*size), "seen-at-voter")
	b.ReportMetric(float64(atClient())/float64(*size), "seen-at-client")
}

func BenchmarkEndOfSessionWithLocks(b *testing.B) {
	c := startCluster(b)
	owner := c.at(c.leader())
	require.NoError(b, owner.Admin().SetLimit(c.ctx, node.LimitHolds, int64(*size)+10))
	s, err := owner.Session(c.ctx, time.Minute)
	require.NoError(b, err)
	require.NoError(b, each(*size, 1024, func(i int) error {
		_, err := owner.Mutex(key(i)).Lock(c.ctx, lock.WithSession(s))
		return err
	}))
	c.witness(func() {
		require.NoError(b, s.Close(c.ctx))
		c.awaitUsage(node.LimitHolds, 10)
	}).report(b, "end")
}

var fillPace = flag.Duration("fill", 25*time.Microsecond, "time allowed for adding one record that is to expire")

// fillTime is a time by which a cluster is filled.
func fillTime() time.Time {
	return time.Now().Add(3*time.Second + time.Duration(*size)**fillPace)
}

func sleepUntilJustBefore(b *testing.B, at time.Time) {
	require.Positive(b, time.Until(at), "the cluster was not filled in time: raise -fill")
	time.Sleep(time.Until(at) - time.Second)
}

func BenchmarkKeysExpireTogether(b *testing.B) {
	c, value := startCluster(b), make([]byte, *valueSize)
	at := fillTime()
	c.forKeys(c.at(c.leader()), *size, func(tx *kv.Tx, key string) { tx.Put(key, value, kv.TTL(max(time.Until(at), 1))) })
	sleepUntilJustBefore(b, at)
	c.witness(func() { c.awaitUsage(node.LimitKeys, 0) }).report(b, "expiry")
}

func BenchmarkTasksBecomeDueAndArePurged(b *testing.B) {
	c := startCluster(b)
	at := fillTime()
	q := c.fillTasks("q", *size, workqueue.At(at))
	sleepUntilJustBefore(b, at)
	c.witness(func() {
		for ready := 0; ready < *size; time.Sleep(20 * time.Millisecond) {
			stats, err := q.Stats(c.ctx)
			require.NoError(b, err)
			ready = stats.Ready
		}
	}).report(b, "due")
	c.witness(func() {
		_, err := q.Purge(c.ctx, workqueue.Filter{States: []string{"ready"}, Limit: *size / 2})
		require.NoError(b, err)
		require.NoError(b, q.Delete(c.ctx, workqueue.DeleteOptions{Force: true}))
	}).report(b, "purge")
}

// BenchmarkScan reports the growth of the live heap as held-MiB. extra-MiB includes garbage, which
// the collector lets grow with the heap of all three voters.
func BenchmarkScan(b *testing.B) {
	c := startCluster(b)
	c.fillKeys(*size)
	for i, n := range []*node.Node{c.at(c.leader()), c.join(true)} {
		where, found := []string{"voter", "client"}[i], 0
		c.witness(func() {
			for _, err := range n.KV("").Scan(c.ctx, "") {
				if found++; err != nil {
					b.Fatal(err)
				}
			}
		}).report(b, where)
		require.Equal(b, *size, found)
		before := liveHeap()
		for _, err := range n.KV("").Scan(c.ctx, "") {
			require.NoError(b, err)
			b.ReportMetric(mib(liveHeap()-before), fmt.Sprint(where, "-held-MiB"))
			break
		}
	}
}
