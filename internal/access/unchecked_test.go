package access_test

import (
	"bytes"
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/access"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/seam/primitive"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport"
	"github.com/clatter-go/clatter/workqueue"
)

// movesVolatile reports whether a volatile task of one node is run by another.
func movesVolatile(ctx context.Context, from, to *node.Node, name string) bool {
	cfg := workqueue.Config{Mode: workqueue.Volatile}
	brief, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	id := must(openQueue(from, name, cfg).Submit(ctx, 1))
	return whileRunning(ctx, func(ctx context.Context) error {
		return openQueue(to, name, cfg).Handle(ctx, succeed, workqueue.Workers{})
	},
		func() error { return errOf(openQueue(from, name, cfg).Wait(brief, id)) }) == nil
}

// policyOnOneVoter takes the policy from the voters n1 and n2.
var policyOnOneVoter = nodetest.Configure(func(i int, c *node.Config) {
	if i == 1 || i == 2 {
		c.Authorize = nil
	} else if i >= app {
		c.NonVoter, c.Expect = true, 0
	}
})

func TestANodeWithoutThePolicySharesTasksOnlyWithVoters(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	var log lockedLog
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		n, peer := c.Node(unguarded), c.Node(app)
		require.NoError(t, c.Node(0).Admin().Transfer(ctx, "n0"))
		_ = requireDenied(t, errOf(n.KV("").Put(ctx, "other/k", nil)), "put")
		assert.Nil(t, n.Activity().Denied)
		assert.True(t, movesVolatile(ctx, n, c.Node(0), "app/voter"))
		assert.False(t, movesVolatile(ctx, n, peer, "app/given"))
		assert.False(t, movesVolatile(ctx, peer, n, "app/taken"))
		assert.NotZero(t, n.Activity().Denied[node.ActionWork])
		assert.NotZero(t, log.count("give n4 the same Config.Authorize"))

		c.Crash(0, 1, 2)
		time.Sleep(30 * time.Second)
		synctest.Wait()
		assert.False(t, movesVolatile(ctx, n, peer, "app/cut"), "the policy was forgotten with the voters")

		c.Restart(1, 2) // which have no policy
		require.NoError(t, errOf(n.KV("").Put(ctx, "other/k", nil)))
		assert.True(t, movesVolatile(ctx, n, peer, "app/off"))
	}, logTo(&log), policyOnOneVoter)
}

func TestAFollowerWithoutThePolicyServesNoState(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	var log lockedLog
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		require.NoError(t, c.Node(0).Admin().Transfer(ctx, "n0"))
		must(c.Node(0).KV("").Put(ctx, "other/k", nil))
		n := c.Node(app)
		// The node reaches only the voters without a policy.
		c.OneWay(0, app)
		c.OneWay(app, 0)
		for what, read := range map[string]func(context.Context) error{
			"stale": func(ctx context.Context) error { return errOf(n.KV("").Get(ctx, "other/k", kv.Stale(time.Hour))) },
			"watch": func(ctx context.Context) error {
				return first(primitive.Keeper(n).Unobserved.Watch(ctx, command.TopicKeys, "other/", 0))
			},
			"backup": func(ctx context.Context) error { return n.Admin().Snapshot(ctx, new(bytes.Buffer)) },
		} {
			brief, cancel := context.WithTimeout(ctx, 15*time.Second)
			assert.Error(t, read(brief), what)
			cancel()
		}
		c.Heal()
		require.ErrorIs(t, errOf(n.KV("").Get(ctx, "app/k", kv.Stale(time.Hour))), kv.ErrNotFound)
		require.NoError(t, first(primitive.Keeper(n).Unobserved.Watch(ctx, command.TopicKeys, "app/", 0)))

		require.NoError(t, c.Node(0).Admin().Transfer(ctx, "n1"))
		require.NoError(t, errOf(n.KV("").Put(ctx, "app/k", nil)))
		assert.NotZero(t, log.count("this node leads without a policy"))
	}, logTo(&log), policyOnOneVoter)
}

func TestAWorkerWithoutThePolicyLendsNoDurableTasks(t *testing.T) {
	u := uncheckedIn("leader")
	for _, method := range []string{"workqueue/borrow", "workqueue/steal"} {
		require.ErrorContains(t, u.Incoming(transport.Identity{Name: "tenant"}, method, []byte("\x01q")), "has no policy")
		require.ErrorContains(t, u.Outgoing(transport.Identity{Name: "tenant"}, method, []byte("\x01q")), "has no policy")
		require.NoError(t, u.Incoming(transport.Identity{Name: "leader"}, method, []byte("\x01q")))
		require.NoError(t, uncheckedIn("").Incoming(transport.Identity{Name: "tenant"}, method, []byte("\x01q")))
	}
	require.NoError(t, u.Incoming(transport.Identity{Name: "tenant"}, "workqueue/repay", []byte("\x01q")), "an earlier loan must end")
}

// uncheckedIn returns the gate of a node in a cluster whose policy that enforcer shows.
func uncheckedIn(enforcer string) *access.Unchecked {
	u := access.NewUnchecked("worker", slog.New(slog.DiscardHandler))
	u.Watch(access.Cluster{Enforcer: func(string) string { return enforcer }, Raft: func() (string, []string) { return "leader", nil }})
	return u
}
