package node_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

// slowLink needs twice the TTL of slowCluster's sessions for bulkBytes.
var slowLink = memnet.Rule{Delay: time.Millisecond, Rate: 500_000}

const bulkBytes = 3 << 20

// slowCluster returns the leader, a follower and a node without a replica. Their links are still fast.
func slowCluster(t *testing.T) (*nodetest.Cluster, map[string]*node.Node) {
	t.Helper()
	c := nodetest.New(t, 4, nodetest.Configure(func(i int, c *node.Config) {
		c.SessionTTL, c.Expect, c.NonVoter = 3*time.Second, 3, i == 3
	}))
	leader := c.Index(c.WaitLeader(t.Context()))
	return c, map[string]*node.Node{"leader": c.Node(leader), "follower": c.Node((leader + 1) % 3), "client": c.Node(3)}
}

// inParallel runs fn for 0 to n-1 at once, and waits.
func inParallel(t *testing.T, n int, fn func(i int) error) {
	t.Helper()
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { assert.NoError(t, fn(i)) })
	}
	wg.Wait()
}

func putAll(t *testing.T, n *node.Node, size int) {
	t.Helper()
	inParallel(t, bulkBytes/size, func(i int) error {
		_, err := n.KV("").Put(t.Context(), fmt.Sprint(i), make([]byte, size))
		return err
	})
}

// lockBeside checks that n keeps a lock during load, and meanwhile opens a session and hands a lock
// to a waiter without waiting for the load.
func lockBeside(t *testing.T, n *node.Node, load func()) {
	t.Helper()
	kept, err := n.Mutex("kept/" + n.Name()).Lock(t.Context())
	require.NoError(t, err)
	passed, err := n.Mutex("passed/" + n.Name()).Lock(t.Context())
	require.NoError(t, err)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(load)
	time.Sleep(500 * time.Millisecond)
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
	defer cancel()
	inParallel(t, 3, func(i int) (err error) {
		switch i {
		case 0:
			_, err = n.Session(ctx, time.Minute)
		case 1:
			_, err = n.Mutex("passed/" + n.Name()).Lock(ctx)
		default:
			time.Sleep(time.Second)
			err = passed.Unlock(ctx)
		}
		return err
	})
	wg.Wait()
	require.NoError(t, context.Cause(kept.Context()))
}

func TestLocksOvertakeWrites(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, c := range []struct {
		writer, locker string
		size           int
	}{{"leader", "follower", 256 << 10}, {"leader", "leader", 2 << 10}, {"follower", "follower", 256 << 10}, {"client", "client", 256 << 10}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster, nodes := slowCluster(t)
				cluster.SetLinks(slowLink)
				lockBeside(t, nodes[c.locker], func() { putAll(t, nodes[c.writer], c.size) })
			})
		})
	}
}

// Slow commits let the leader's window take longest.
func TestLocksOvertakeWritesWhileCommitsAreUnsteady(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cluster, nodes := slowCluster(t)
		cluster.SetLinks(slowLink)
		var turns sync.WaitGroup
		t.Cleanup(turns.Wait)
		turns.Go(func() {
			for r := rand.New(rand.NewPCG(1, 2)); t.Context().Err() == nil; {
				turn := time.Duration(20+r.IntN(80)) * time.Millisecond
				cluster.Pause(cluster.Index(nodes["leader"].Name()), turn)
				time.Sleep(turn + time.Millisecond)
			}
		})
		lockBeside(t, nodes["follower"], func() { putAll(t, nodes["leader"], 24<<10) })
	})
}

func TestLocksOvertakeLargeAnswersAndWatchEvents(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cluster, nodes := slowCluster(t)
		n := nodes["client"]
		first, err := n.KV("").Put(t.Context(), "0", make([]byte, 256<<10))
		require.NoError(t, err)
		last, err := n.KV("").Put(t.Context(), "0", make([]byte, 256<<10))
		require.NoError(t, err)
		cluster.SetLinks(slowLink)
		lockBeside(t, n, func() {
			inParallel(t, 12, func(i int) error {
				if i > 0 {
					_, err := n.KV("").Get(t.Context(), "0")
					return err
				}
				for change, err := range n.KV("").Watch(t.Context(), "", kv.From(first)) {
					if err != nil || change.Rev >= last {
						return err
					}
				}
				return nil
			})
		})
	})
}

func TestLocksOvertakeTasksWhichStillRunOnce(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const tasks = 16
		cluster, nodes := slowCluster(t)
		cluster.SetLinks(slowLink)
		producer, err := workqueue.Open[[]byte](nodes["leader"], "q", workqueue.Config{})
		require.NoError(t, err)
		consumer, err := workqueue.Open[[]byte](nodes["follower"], "q", workqueue.Config{})
		require.NoError(t, err)
		var ids [tasks]workqueue.TaskID
		lockBeside(t, nodes["leader"], func() {
			inParallel(t, tasks, func(i int) (err error) {
				ids[i], err = producer.Submit(t.Context(), make([]byte, bulkBytes/tasks))
				return err
			})
		})

		// Now the payloads travel to the worker, in the direction of its answers and grants.
		var runs atomic.Int64
		var wg sync.WaitGroup
		defer wg.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		lockBeside(t, nodes["follower"], func() {
			wg.Go(func() {
				_ = consumer.Handle(ctx, func(context.Context, *workqueue.Task[[]byte]) error { runs.Add(1); return nil }, workqueue.Workers{N: tasks})
			})
			inParallel(t, tasks, func(i int) error { _, err := consumer.Wait(ctx, ids[i]); return err })
		})
		require.EqualValues(t, tasks, runs.Load())
	})
}

func TestWritesThatWaitAreCounted(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cluster, nodes := slowCluster(t)
		cluster.SetLinks(slowLink)
		n := nodes["leader"]
		var wg sync.WaitGroup
		wg.Go(func() { putAll(t, n, 256<<10) })
		time.Sleep(300 * time.Millisecond)
		during, err := n.Status(t.Context())
		require.NoError(t, err)
		wg.Wait()
		after, err := n.Status(t.Context())
		require.NoError(t, err)
		require.Equal(t, 10, during.HeldWrites, "of 12, one is in the log and one in the leader's queue")
		require.Equal(t, 1, during.QueuedWrites)
		require.Zero(t, after.HeldWrites)
		require.EqualValues(t, 10, after.HeldWritesTotal)
	})
}

func TestAnUnlockStaysBehindTheWritesThatItsHoldGuards(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster, nodes := slowCluster(t)
				cluster.SetLinks(slowLink)
				n := nodes[role]
				h, err := n.Mutex("m").Lock(t.Context())
				require.NoError(t, err)
				inParallel(t, 7, func(i int) error {
					if i == 0 {
						time.Sleep(500 * time.Millisecond)
						return h.Unlock(t.Context())
					}
					_, err := n.KV("").Put(t.Context(), fmt.Sprint(i), make([]byte, 128<<10), kv.Guard(h))
					return err
				})
			})
		})
	}
}
