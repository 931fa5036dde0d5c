package nodetest_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/seam/primitive"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// twoClusters starts n0 to n2 and n3 to n5 as two clusters of one name and secret. n6 only
// joins and is not started.
func twoClusters(t *testing.T, tune ...nodetest.Option) *nodetest.Cluster {
	t.Helper()
	c := nodetest.Empty(t, 7, append([]nodetest.Option{nodetest.Configure(func(i int, cfg *node.Config) {
		if i == 6 {
			cfg.Expect, cfg.Join = 0, slices.Clone(cfg.Join[:3])
			return
		}
		cfg.Expect, cfg.Join = 3, slices.Clone(cfg.Join[i/3*3:i/3*3+3])
	})}, tune...)...)
	for i := range 6 {
		require.NoError(t, c.Begin(t.Context(), i))
	}
	for i := range 6 {
		require.NoError(t, c.Node(i).Ready(limited(t)))
	}
	time.Sleep(time.Second) // until gossip has spread the announcements
	return c
}

func memberNames(n *node.Node) (names []string) {
	for m := range n.Members() {
		names = append(names, m.Name)
	}
	return names
}

// recordJoins returns a function that lists the names that n has reported as joined.
func recordJoins(t *testing.T, n *node.Node) func() []string {
	var mu sync.Mutex
	var names []string
	go func() {
		for e, err := range n.Events(t.Context()) {
			if err == nil && e.Kind == membership.Joined {
				mu.Lock()
				names = append(names, e.Member.Name)
				mu.Unlock()
			}
		}
	}()
	return func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Compact(slices.Sorted(slices.Values(names)))
	}
}

var volatileJobs = workqueue.Config{Mode: workqueue.Volatile}

// requireTasksStayHome submits volatile tasks on every node of every group, with one slow
// worker on each, and checks that all of them run in the group of their submitter.
func requireTasksStayHome(t *testing.T, c *nodetest.Cluster, groups ...[]int) {
	t.Helper()
	var mu sync.Mutex
	var strayed []string
	for g, group := range groups {
		for _, i := range group {
			handle(t, c.Node(i), volatileJobs, workqueue.Workers{N: 1}, func(_ context.Context, task *workqueue.Task[int]) error {
				if task.Payload != g {
					mu.Lock()
					strayed = append(strayed, fmt.Sprintf("a task of group %d ran on n%d", task.Payload, i))
					mu.Unlock()
				}
				time.Sleep(200 * time.Millisecond)
				return nil
			})
		}
	}
	for g, group := range groups {
		for _, i := range group {
			q, err := workqueue.Open[int](c.Node(i), "jobs", volatileJobs)
			require.NoError(t, err)
			var ids []workqueue.TaskID
			for range 30 {
				id, err := q.Submit(t.Context(), g)
				require.NoError(t, err)
				ids = append(ids, id)
			}
			for _, id := range ids {
				_, err := q.Wait(limited(t), id)
				require.NoError(t, err)
			}
		}
	}
	mu.Lock()
	defer mu.Unlock()
	require.Empty(t, slices.Compact(strayed))
}

func TestARestartedNodeIsNeverAMemberOfAnotherCluster(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := twoClusters(t)
		joined := recordJoins(t, c.Node(0))
		c.Crash(3)
		c.Reconfigure(3, func(cfg *node.Config) { cfg.Join = []string{c.At(0), c.At(4)} })
		c.Restart(3)
		joinedAtRestarted := recordJoins(t, c.Node(3))
		requireTasksStayHome(t, c, []int{0, 1, 2}, []int{3, 4, 5})
		require.Equal(t, []string{"n0", "n1", "n2"}, joined())
		require.Equal(t, []string{"n3", "n4", "n5"}, joinedAtRestarted())
	})
}

func TestANewNodeWithSeedsInTwoClustersEndsUpInExactlyOne(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := twoClusters(t)
		c.Reconfigure(6, func(cfg *node.Config) { cfg.Join = []string{c.At(0), c.At(3), c.At(4)} })
		c.Restart(6)
		time.Sleep(5 * time.Second)
		groups := [][]int{{0, 1, 2}, {3, 4, 5}}
		home := 0
		if primitive.Keeper(c.Node(6)).Genesis() == primitive.Keeper(c.Node(3)).Genesis() {
			home = 1
		}
		groups[home] = append(groups[home], 6)
		requireTasksStayHome(t, c, groups...)
		for _, group := range groups {
			var want []string
			for _, i := range group {
				want = append(want, c.Node(i).Name())
			}
			for _, i := range group {
				require.Equal(t, want, memberNames(c.Node(i)), "at n%d", i)
			}
		}
	})
}

// Members call on the address of a failed member for a day, and addresses are reused.
func TestANewNodeAtTheAddressOfAFailedMemberIsNotPulledIn(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := twoClusters(t)
		c.Restart(6)
		time.Sleep(time.Second)
		c.Crash(6)
		c.Wipe(6)
		for i := 3; i < 6; i++ {
			c.Crash(i)
		}
		time.Sleep(15 * time.Second)
		c.Reconfigure(6, func(cfg *node.Config) { cfg.Name, cfg.Join = "other", []string{c.At(3)} })
		require.NoError(t, c.Begin(t.Context(), 6))
		time.Sleep(time.Minute)
		require.Zero(t, primitive.Keeper(c.Node(6)).Genesis(), "its own cluster is down")
		c.Restart(3, 4, 5)
		time.Sleep(20 * time.Second)
		require.Equal(t, primitive.Keeper(c.Node(3)).Genesis(), primitive.Keeper(c.Node(6)).Genesis())
	})
}

// Two deployments of one program have the same node names, too.
func TestANodeOfAnotherClusterDoesNotTakeTheNameOfAnAbsentMember(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := twoClusters(t, nodetest.Configure(func(i int, cfg *node.Config) {
			if i == 4 {
				cfg.Name = "n1"
			}
		}))
		c.Isolate(1)
		time.Sleep(15 * time.Second)
		c.Crash(4)
		c.Reconfigure(4, func(cfg *node.Config) { cfg.Join = []string{c.At(0), c.At(2), c.At(3)} })
		c.Restart(4)
		time.Sleep(30 * time.Second)
		c.Heal()
		time.Sleep(30 * time.Second)
		for m := range c.Node(0).Members() {
			if m.Name == "n1" {
				require.Equal(t, c.At(1), m.Addr)
				require.Equal(t, membership.StateAlive, m.State)
			}
		}
		put(t, c.Node(1), "k", "the member is back")
		requireTasksStayHome(t, c, []int{0, 1, 2}, []int{3, 4, 5})
	})
}
