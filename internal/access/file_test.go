package access_test

import (
	"context"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/seam/primitive"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/workqueue"
)

// granting returns a policy in which the nodes app and unguarded have the given keys of a role.
func granting(keys string) string {
	return "roles:\n  core: {nodes: [n0, n1, n2], vote: true}\n  app: {nodes: [n3, n4], " + keys + "}\n"
}

// withFile is inCluster with a policy file. change returns when the nodes have read a new text.
func withFile(t *testing.T, text string, test func(t *testing.T, ctx context.Context, c *nodetest.Cluster, change func(string))) {
	testsize.Medium(t)
	t.Parallel()
	path := filepath.Join(t.TempDir(), "policy.yaml")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		test(t, ctx, c, func(text string) {
			require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
			time.Sleep(1500 * time.Millisecond)
			synctest.Wait()
		})
	}, nodetest.Configure(func(i int, c *node.Config) {
		if i != unguarded {
			c.Authorize = node.PolicyFile(path)
		}
	}))
}

func TestAFeatureNeedsOnlyItsKindAndExactName(t *testing.T) {
	needsMore := []string{"append", "scan", "stale", "watch", "resync", "mutex", "lock all", "once key"} // prefixes, or other names
	withFile(t, granting("read: []"), func(t *testing.T, ctx context.Context, c *nodetest.Cluster, change func(string)) {
		all, grants := uses(ctx, c.Node(app)), ""
		for what, u := range all {
			if slices.Contains(needsMore, what) {
				delete(all, what)
			} else {
				grants += fmt.Sprintf("%s: %s, ", u.kind, what)
			}
		}
		change(granting("write: [" + grants + "]"))
		for what, u := range all {
			assert.NoError(t, u.call(what), what)
		}
		for i := range 3 {
			denied := c.Node(i).Activity().Denied
			assert.Zero(t, denied[node.ActionRead]+denied[node.ActionWrite]+denied[node.ActionWork], "a background call was refused")
		}
		for what, u := range all {
			_ = requireDenied(t, u.call(what+"2"), what)
		}
		require.ErrorContains(t, first(c.Node(app).KV("").Scan(ctx, "put")), "only that exact name")
	})
}

func TestASubmitOnlyRoleOnlySubmitsAndAWorkOnlyRoleOnlyWorks(t *testing.T) {
	withFile(t, granting("submit: [out*], work: [in*]"), func(t *testing.T, ctx context.Context, c *nodetest.Cluster, _ func(string)) {
		for i, cfg := range []workqueue.Config{{Concurrency: 5}, {Mode: workqueue.Volatile}} {
			for name, ends := range map[string][2]int{fmt.Sprint("out", i): {app, 0}, fmt.Sprint("in", i): {0, app}} {
				id := must(must(workqueue.Open[int](c.Node(ends[0]), name, cfg)).Submit(ctx, 1))
				worker := must(workqueue.Open[int](c.Node(ends[1]), name, cfg))
				require.NoError(t, whileRunning(ctx, func(ctx context.Context) error { return worker.Handle(ctx, succeed, workqueue.Workers{}) },
					func() error { return errOf(worker.Wait(ctx, id)) }), name)
			}
		}
		q := must(workqueue.Open[int](c.Node(app), "out", workqueue.Config{}))
		id := must(q.Submit(ctx, 1))
		for what, err := range map[string]error{
			"handle": q.Handle(ctx, succeed, workqueue.Workers{}), "cancel": q.Cancel(ctx, id, "x"), "replace": q.Replace(ctx, id, 2),
			"list": first(q.List(ctx, workqueue.Filter{})), "wait": errOf(q.Wait(ctx, id)), "pause": q.Pause(ctx),
			"cron": q.Cron(ctx, "c", workqueue.Every(time.Hour), func(time.Time) int { return 1 }, 0),
			"key":  errOf(c.Node(app).KV("").Put(ctx, "out", nil)),
			"in":   errOf(must(workqueue.Open[int](c.Node(app), "in", workqueue.Config{})).Submit(ctx, 1)),
		} {
			_ = requireDenied(t, err, what)
		}
	})
}

func last[T any](all iter.Seq2[T, error]) (err error) {
	for _, e := range all {
		err = e
	}
	return err
}

// longCalls returns calls of n that wait for ever, because owner is in their way.
func longCalls(ctx context.Context, owner, n *node.Node, name string) map[string]func() error {
	queue := func(suffix string) *workqueue.Queue[int] {
		return must(workqueue.Open[int](n, name+suffix, workqueue.Config{}))
	}
	must(owner.Mutex(name).Lock(ctx))
	must(owner.Semaphore(name, 1).Acquire(ctx, 1))
	must(owner.Election(name).Campaign(ctx, nil))
	id := must(queue("-wait").Submit(ctx, 1))
	catalog := service.Open(n, service.Config{}) // it closes with the node
	return map[string]func() error{
		"watch":     func() error { return last(n.KV("").Watch(ctx, name)) },
		"observe":   func() error { return last(n.Election(name).Observe(ctx)) },
		"service":   func() error { return last(catalog.Watch(ctx, name)) },
		"lock":      func() error { return errOf(n.Mutex(name).Lock(ctx)) },
		"semaphore": func() error { return errOf(n.Semaphore(name, 1).Acquire(ctx, 1)) },
		"campaign":  func() error { return errOf(n.Election(name).Campaign(ctx, nil)) },
		"latch":     func() error { return n.Latch(name, 1).Wait(ctx) },
		"wait":      func() error { return errOf(queue("-wait").Wait(ctx, id)) },
		"handle":    func() error { return queue("-handle").Handle(ctx, succeed, workqueue.Workers{}) },
		"reserve":   func() error { return errOf(queue("-reserve").Reserve(ctx, time.Minute)) },
	}
}

func TestAChangeEndsTheLongCallsThatItForbidsAndNoOthers(t *testing.T) {
	testsize.LargeRaced(t)
	withFile(t, granting("write: [kept*, lost*]"), func(t *testing.T, ctx context.Context, c *nodetest.Cluster, change func(string)) {
		n, ended := c.Node(unguarded), map[string]chan error{} // only the voters know of the change
		for _, name := range []string{"kept", "lost"} {
			for what, call := range longCalls(ctx, c.Node(0), n, name) {
				result := make(chan error, 1)
				ended[name+" "+what] = result
				go func() { result <- call() }()
			}
		}
		held := must(n.Mutex("lost-held").Lock(ctx))
		time.Sleep(time.Second)
		change(granting("write: [kept*]"))
		for what, result := range ended {
			if strings.HasPrefix(what, "kept") {
				assert.Empty(t, result, what)
			} else if assert.Len(t, result, 1, what) {
				assert.ErrorIs(t, <-result, consensus.ErrDenied, what)
			}
		}
		require.NoError(t, held.Verify(ctx))
		require.NoError(t, held.Unlock(ctx))
		inspect := command.Query{Kind: command.QueryLock, Space: command.SpaceLock, Name: "lost"}
		require.NotContains(t, string(must(primitive.Keeper(c.Node(0)).Unobserved.Query(ctx, &inspect)).Body), n.Name(), "the wait was not withdrawn")

		refusals := func() (sum uint64) {
			for i := range 3 {
				for action, count := range c.Node(i).Activity().Denied {
					if action != node.ActionVote {
						sum += count
					}
				}
			}
			return sum
		}
		time.Sleep(15 * time.Second)
		before := refusals()
		must(must(workqueue.Open[int](c.Node(0), "lost-handle", workqueue.Config{})).Submit(ctx, 1))
		time.Sleep(5 * time.Second)
		require.Equal(t, before, refusals(), "something keeps trying")
	})
}

func TestALeaderThatLosesItsVoteIsReplacedButAMajorityCannotLoseIt(t *testing.T) {
	testsize.LargeRaced(t)
	withFile(t, granting("write: [k]"), func(t *testing.T, ctx context.Context, c *nodetest.Cluster, change func(string)) {
		failed := func() float64 {
			all := must(c.Node(app).Metrics(ctx))
			return all[slices.IndexFunc(all, func(m node.Metric) bool { return m.Name == "clatter_reload_failed" })].Samples[0].Value
		}
		change(strings.Replace(granting("read: []"), "n0, n1", "m0, m1", 1))
		require.EqualValues(t, 1, failed())
		must(c.Node(app).KV("").Put(ctx, "k", nil))

		leader := c.WaitLeader(ctx)
		change(strings.Replace(granting("write: [k]"), leader, "n3", 1))
		require.Zero(t, failed())
		time.Sleep(20 * time.Second)
		must(c.Node(app).KV("").Put(ctx, "k", nil))
		require.NotEqual(t, leader, must(c.Node(app).Status(ctx)).Leader)

		c.Crash(app) // it can vote only after a restart
		c.Restart(app)
		time.Sleep(40 * time.Second)
		voters := must(c.Node(app).Status(ctx)).Voters
		require.Contains(t, voters, "n3")
		require.NotContains(t, voters, leader)
	})
}
