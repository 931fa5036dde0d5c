package access_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/workqueue"
)

func logTo(log *lockedLog) nodetest.Option {
	return nodetest.Configure(func(_ int, c *node.Config) { c.Logger = slog.New(slog.NewTextHandler(log, nil)) })
}

func openQueue(n *node.Node, name string, cfg workqueue.Config) *workqueue.Queue[int] {
	return must(workqueue.Open[int](n, name, cfg))
}

func TestAdoptChangesALimitOnlyWithManage(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	var log lockedLog
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		require.NoError(t, c.Node(0).Admin().Transfer(ctx, "n1"))
		left := func(i int, key string, rate float64) int {
			return must(c.Node(i).Limiter("app/l", limit.Limit{Rate: rate, OnMismatch: limit.Adopt}).Allow(ctx, key, 1)).Remaining
		}
		assert.Equal(t, 3, left(app, "first use", 4))
		assert.Zero(t, log.count("limit.Adopt needs manage"), "no limit was to change")
		assert.Equal(t, 3, left(app, "a client", 1000))
		assert.Equal(t, 1, log.count("limit.Adopt needs manage"))
		assert.Equal(t, 3, left(1, "the leader", 1000))
		assert.Equal(t, 1, left(0, "a manager", 2))

		route := limit.Handler(c.Node(1).Limiter("app/l", limit.Limit{Rate: 500}), func(*http.Request) string { return "" }, http.NotFoundHandler())
		route.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil))
		assert.Equal(t, 1, left(app, "after a handler", 1000))
	}, logTo(&log), nodetest.Configure(func(_ int, c *node.Config) {
		c.Authorize = node.AuthorizeFunc(func(a node.Access) error {
			if a.Node == "n1" && a.Action == node.ActionManage {
				return errors.New("not n1")
			}
			return policy.Authorize(a)
		})
	}))
}

func TestOnlyAManagerShortensTheRetentionOfFinishedTasks(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	const month = 30 * 24 * time.Hour
	short := workqueue.Config{Retention: time.Second, DeadRetention: time.Second, MaxReady: 7}
	var log lockedLog
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		q := openQueue(c.Node(0), "app/q", workqueue.Config{Retention: month})
		done, dead := must(q.Submit(ctx, 1)), must(q.Submit(ctx, 2))
		require.NoError(t, must(q.Reserve(ctx, time.Minute)).Ack(ctx))
		require.NoError(t, must(q.Reserve(ctx, time.Minute)).Nack(ctx, workqueue.Dead(errors.New("declined"))))

		id := must(openQueue(c.Node(app), "app/q", short).Submit(ctx, 3))
		worker := openQueue(c.Node(unguarded), "app/q", short)
		require.NoError(t, whileRunning(ctx, func(ctx context.Context) error { return worker.Handle(ctx, succeed, workqueue.Workers{}) },
			func() error { return errOf(q.Wait(ctx, id)) }))
		time.Sleep(3 * time.Second)
		synctest.Wait()
		stats := must(q.Stats(ctx))
		assert.Equal(t, []int{2, 1}, []int{stats.Done, stats.Dead}, "%v and %v", done, dead)
		assert.Equal(t, []time.Duration{month, month}, []time.Duration{stats.Settings.Retention, stats.Settings.DeadRetention})
		assert.Equal(t, 7, stats.Settings.MaxReady)
		assert.Equal(t, 1, log.count("DeadRetention needs manage"))

		must(openQueue(c.Node(1), "app/q", short).Submit(ctx, 4))
		time.Sleep(3 * time.Second)
		synctest.Wait()
		stats = must(q.Stats(ctx))
		assert.Zero(t, stats.Done+stats.Dead)
	}, logTo(&log))
}

func TestAWriterSetsARetentionThatErasesNothing(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		submit := func(i int, name string, retention time.Duration) time.Duration {
			q := openQueue(c.Node(i), name, workqueue.Config{Retention: retention})
			must(q.Submit(ctx, 1))
			return must(q.Stats(ctx)).Settings.Retention
		}
		assert.Equal(t, time.Minute, submit(app, "app/new", time.Minute))
		assert.Equal(t, 2*time.Hour, submit(unguarded, "app/new", 2*time.Hour))

		assert.Equal(t, time.Hour, submit(0, "app/used", 0))
		assert.Equal(t, time.Hour, submit(app, "app/used", time.Minute), "a producer does not decide on others' tasks")
		worker := openQueue(c.Node(unguarded), "app/used", workqueue.Config{Retention: time.Minute})
		must(worker.Reserve(ctx, time.Minute))
		assert.Equal(t, time.Minute, must(worker.Stats(ctx)).Settings.Retention)
	})
}

func TestARefusalOfAfterDoesNotNameTheQueue(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	var log lockedLog
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		id := must(openQueue(c.Node(0), "other/merger", workqueue.Config{}).Submit(ctx, 1))
		err := errOf(openQueue(c.Node(app), "app/q", workqueue.Config{}).Submit(ctx, 1, workqueue.After(id)))
		denied := requireDenied(t, err, "after")
		assert.NotContains(t, err.Error()+denied.Name+denied.Reason, "merger")
		assert.ErrorContains(t, err, "task "+string(id))
		assert.Equal(t, 1, log.count("name=other/merger"))
	}, logTo(&log), nodetest.Configure(func(_ int, c *node.Config) {
		c.Authorize = node.AuthorizeFunc(func(a node.Access) error {
			if policy.Authorize(a) != nil {
				return errors.New("not " + a.Name)
			}
			return nil
		})
	}))
}

func TestATenantCannotTakeTheNamesOfGatewaysAndMirrors(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		n := c.Node(app)
		catalog := service.Open(n, service.Config{})
		defer func() { assert.NoError(t, catalog.Close()) }()
		require.NoError(t, errOf(catalog.Register(ctx, service.Instance{Name: "cart", Addr: "127.0.0.1:1"})))
		for what, err := range map[string]error{
			"register": errOf(catalog.Register(ctx, service.Instance{Name: "Clatter-Gateway", Addr: "127.0.0.1:1"})),
			"append":   errOf(n.KV(service.Prefix).Append(ctx, "clatter-gateway/n3/", nil)),
			"progress": errOf(n.KV("").Put(ctx, "clatter.mirror/nyc/", nil)),
			"election": errOf(n.Election("clatter.mirror/nyc/").Campaign(ctx, nil)),
		} {
			_ = requireDenied(t, err, what)
		}
	}, nodetest.Configure(func(_ int, c *node.Config) {
		c.Authorize = append(node.Policy{{Nodes: []string{"n3"}, Manage: []string{"c"}}}, policy...)
	}))
}
