package nodetest_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// notes keeps what a logger is told.
type notes struct {
	mu   sync.Mutex // guards text
	text strings.Builder
}

func (n *notes) Write(b []byte) (int, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.text.Write(b)
}

func (n *notes) String() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.text.String()
}

// Who waits with a context that never ends learns from the log why, once, and who is missing.
func TestTheLogSaysWhyCallsWait(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log notes
		c := nodetest.New(t, 3, nodetest.Configure(func(i int, cfg *node.Config) {
			if i == 0 {
				cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
			}
		}))
		works(t, c.Node(0))
		q, err := workqueue.Open[string](c.Node(0), "tasks", workqueue.Config{})
		require.NoError(t, err)
		tick := func(time.Time) string { return "" }
		require.NoError(t, q.Cron(t.Context(), "schedule", workqueue.Every(5*time.Second), tick, workqueue.RunOnce))
		time.Sleep(time.Second)
		require.NotContains(t, log.String(), "no quorum")
		c.Crash(1, 2)
		var calls sync.WaitGroup
		calls.Go(func() {
			_, err := c.Node(0).KV("").Put(context.WithoutCancel(t.Context()), "k", []byte("v"))
			if err != nil {
				t.Error(err)
			}
		})
		time.Sleep(2 * time.Minute)
		require.Equal(t, 1, strings.Count(log.String(), "no quorum"), "%v", &log)
		require.Contains(t, log.String(), "2 of the 3 voters are down or unreachable: n1, n2")

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = c.Node(0).KV("").Get(ctx, "k")
		require.ErrorContains(t, err, "n1, n2")

		c.Restart(1)
		calls.Wait()
		require.Equal(t, 1, strings.Count(log.String(), "calls go on"), "%v", &log)
	})
}

// Without a Dir two of three voters are gone with their processes, also when these are back. The
// error says so until the cluster continues by itself, one session TTL later.
func TestVotersThatCameBackEmptyAreNamed(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Dir = "" }))
		time.Sleep(time.Second)
		c.Crash(1, 2)
		for _, i := range []int{1, 2} {
			require.NoError(t, c.Begin(t.Context(), i))
		}
		for i := range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			require.ErrorContains(t, c.Node(i).Ready(ctx), "2 of the 3 voters came back without their log: n1, n2")
			cancel()
		}
		for i := range 3 {
			require.NoError(t, c.Node(i).Ready(leaveBudget(t, time.Minute)))
		}
	})
}

// Whoever called it, a call that ends says what was missing; and nobody is told that there was no
// quorum who has just changed his mind.
func TestErrorsSayWhatWasMissing(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		n := c.Node(0)
		q, err := workqueue.Open[string](n, "q", workqueue.Config{})
		require.NoError(t, err)
		calls := map[string]func(context.Context) error{
			"lock": func(ctx context.Context) error { _, err := n.Mutex("m").Lock(ctx); return err },
			"put":  func(ctx context.Context) error { _, err := n.KV("").Put(ctx, "k", nil); return err },
			"get":  func(ctx context.Context) error { _, err := n.KV("").Get(ctx, "k"); return err },
			"add":  func(ctx context.Context) error { _, err := n.Counter("c").Add(ctx, 1); return err },
			"next": func(ctx context.Context) error { _, err := n.Counter("c").Next(ctx); return err },
			"take": func(ctx context.Context) error {
				_, err := n.Limiter("l", limit.Limit{Rate: 1}).Allow(ctx, "k", 1)
				return err
			},
			"submit": func(ctx context.Context) error { _, err := q.Submit(ctx, "t"); return err },
		}
		changed, cancel := context.WithCancel(t.Context())
		cancel()
		for name, call := range calls {
			err := call(changed)
			require.ErrorIs(t, err, consensus.ErrNoQuorum, name)
			require.ErrorIs(t, err, context.Canceled, name)
			require.NotContains(t, err.Error(), "quorum", name)
		}
		c.Crash(1, 2)
		time.Sleep(time.Minute) // the node's session is over, and a call begins with a new one
		var all sync.WaitGroup
		for name, call := range calls {
			all.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				if err := call(ctx); err == nil || !strings.Contains(err.Error(), "n1, n2") {
					t.Errorf("%s: %v", name, err)
				}
			})
		}
		all.Wait()

		// A deadline can also fall between two steps of a call.
		late, cancel := context.WithTimeout(t.Context(), 0)
		defer cancel()
		delete(calls, "submit") // it checks the context before its first step
		for name, call := range calls {
			require.ErrorContains(t, call(late), "n1, n2", name)
		}
	})
}

// Disks that are equally large are full at one time, and then there is a majority of the voters and
// no leader.
func TestFullDisksAreNamedAndNotAllTheTime(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log notes
		c := nodetest.New(t, 3, nodetest.Configure(func(i int, cfg *node.Config) {
			if i == 0 {
				cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
			}
		}))
		for i := range 3 {
			c.Disk(i).Room(c.Disk(i).Used())
		}
		var err error
		for err == nil {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			_, err = c.Node(0).KV("").Put(ctx, "k", make([]byte, 1<<20))
			cancel()
		}
		time.Sleep(2 * time.Minute)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = c.Node(0).KV("").Get(ctx, "k")
		require.ErrorContains(t, err, "the disk of this node is full")
		require.LessOrEqual(t, strings.Count(log.String(), "no space left"), 4, "%v", &log)
		for i := range 3 {
			c.Disk(i).Room(1 << 40)
		}
		put(t, c.Node(0), "k", "v")
	})
}

// A task may die of a handler that never comes back as of one that fails.
func TestTheLogTellsOfATaskWhoseHandlerIsDeaf(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log notes
		n := nodetest.New(t, 1, nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) })).Node(0)
		q, err := workqueue.Open[string](n, "tasks", workqueue.Config{MaxAttempts: 1, Timeout: time.Second})
		require.NoError(t, err)
		go q.Handle(t.Context(), func(context.Context, *workqueue.Task[string]) error {
			time.Sleep(time.Minute)
			return nil
		}, workqueue.Workers{N: 1})
		id, err := q.Submit(t.Context(), "")
		require.NoError(t, err)
		r, err := q.Wait(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, "dead", r.State)
		require.Contains(t, log.String(), "a task is dead")
		time.Sleep(time.Minute) // the handler returns
	})
}

// Not even level Info said who leads.
func TestTheLogSaysWhoLeadsOnceAChange(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log notes
		talk := nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		nodetest.New(t, 1, talk)
		require.Regexp(t, `^.*"node started".*\n$`, log.String(), "a single node logs only its start")
		c := nodetest.New(t, 3, talk)
		time.Sleep(time.Minute)
		first := c.WaitLeader(t.Context())
		require.Equal(t, 1, strings.Count(log.String(), "this node leads"), "%v", &log)
		require.Contains(t, log.String(), `"consensus: this node leads" node=`+first+" term=")
		c.Crash(c.Index(first))
		time.Sleep(time.Minute)
		require.Equal(t, 2, strings.Count(log.String(), "this node leads"), "%v", &log)
		require.Contains(t, log.String(), `"consensus: this node leads" node=`+c.WaitLeader(t.Context())+" term=")
	})
}
