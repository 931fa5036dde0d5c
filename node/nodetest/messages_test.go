package nodetest_test

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

var updateMessages = flag.Bool("update", false, "rewrite testdata/messages.txt")

// The golden file holds the errors and warnings that a new user is most likely to meet, so that a
// change of their wording is reviewed. Each should say what happened and what to do.
func TestCommonMessagesAreAsRecorded(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	var text strings.Builder
	for _, provoke := range []func(*transcript){
		(*transcript).configuration, (*transcript).joining, (*transcript).calls, (*transcript).outage, (*transcript).upgrade,
	} {
		synctest.Test(t, func(t *testing.T) { provoke(&transcript{t: t, text: &text}) })
	}
	const golden = "testdata/messages.txt"
	if *updateMessages && !t.Failed() {
		require.NoError(t, os.WriteFile(golden, []byte(text.String()), 0o600))
	}
	want, err := os.ReadFile(golden)
	require.NoError(t, err)
	require.Equal(t, string(want), text.String(), "if the change is intended, run this test with -update")
}

// transcript collects the messages of one bubble.
type transcript struct {
	t    *testing.T
	text *strings.Builder
	log  notes
}

// variableParts differ from run to run.
var variableParts = []struct {
	pattern *regexp.Regexp
	with    string
}{
	{regexp.MustCompile(`\b\d{4}-\d\d-\d\d[T ][\d:.]+(Z|[+-]\d\d:\d\d)?`), "TIME"},
	{regexp.MustCompile(`\b(\d+m)?\d+\.\d+(s|ms|µs)\b|\b\d+(ms|µs)\b`), "DURATION"},
	{regexp.MustCompile(`\b(revision is|token|task|wait for)([ =])[0-9a-f]*\d[0-9a-f]*\b`), "${1}${2}N"},
}

func (s *transcript) add(situation, message string) {
	for _, v := range variableParts {
		message = v.pattern.ReplaceAllString(message, v.with)
	}
	fmt.Fprintf(s.text, "# %s\n%s\n\n", situation, message)
}

// fails records the error of a call, which is the last of its results.
func (s *transcript) fails(situation string) func(results ...any) {
	return func(results ...any) {
		s.t.Helper()
		err, _ := results[len(results)-1].(error)
		require.Error(s.t, err, situation)
		s.add(situation, err.Error())
	}
}

// warns records the first line that n0 has logged with the given word.
func (s *transcript) warns(situation, word string) {
	s.t.Helper()
	for line := range strings.Lines(s.log.String()) {
		if strings.Contains(line, word) {
			s.add(situation, strings.TrimSpace(line))
			return
		}
	}
	s.t.Errorf("%s: no warning contains %q:\n%s", situation, word, s.log.String())
}

// logging sends the warnings of n0 to s.log.
func (s *transcript) logging() nodetest.Option {
	return nodetest.Configure(func(i int, cfg *node.Config) {
		if i == 0 {
			cfg.Logger = slog.New(slog.NewTextHandler(&s.log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		}
	})
}

func (s *transcript) within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(s.t.Context(), d)
	s.t.Cleanup(cancel)
	return ctx
}

// ok requires that the last result of a call is no error.
func (s *transcript) ok(results ...any) {
	s.t.Helper()
	err, _ := results[len(results)-1].(error)
	require.NoError(s.t, err)
}

func (s *transcript) configuration() {
	start := func(situation string, change func(*node.Config)) {
		c := nodetest.Empty(s.t, 1)
		c.Reconfigure(0, change)
		s.fails(situation)(c.Begin(s.t.Context(), 0))
	}
	start("A node without a secret listens beyond loopback", func(c *node.Config) { c.Secret, c.Listen = "", "192.0.2.1:7946" })
	start("The secret is short", func(c *node.Config) { c.Secret = "secret" })
	start("An address in Join has no port", func(c *node.Config) { c.Join = []string{"127.0.0.2"} })
	start("SessionTTL is short", func(c *node.Config) { c.SessionTTL = time.Second })
	start("Voters is even", func(c *node.Config) { c.Voters = 2 })

	c := nodetest.New(s.t, 1)
	c.Crash(0)
	c.Reconfigure(0, func(c *node.Config) { c.Name = "other" })
	s.fails("A node starts on the directory of another")(c.Begin(s.t.Context(), 0))
}

func (s *transcript) joining() {
	c := nodetest.Empty(s.t, 3)
	s.ok(c.Begin(s.t.Context(), 0))
	s.fails("Only one of three nodes has started")(c.Node(0).Ready(s.within(10 * time.Second)))

	c = nodetest.Empty(s.t, 1, nodetest.Configure(func(_ int, c *node.Config) { c.Expect = 3 }))
	s.ok(c.Begin(s.t.Context(), 0))
	s.fails("Join lists only the node itself")(c.Node(0).Ready(s.within(10 * time.Second)))

	c = nodetest.Empty(s.t, 2, s.logging())
	c.Reconfigure(1, func(c *node.Config) { c.Secret = strings.Repeat("another secret. ", 2) })
	s.ok(c.Begin(s.t.Context(), 0))
	s.ok(c.Begin(s.t.Context(), 1))
	s.fails("Two nodes have different secrets")(c.Node(0).Ready(s.within(30 * time.Second)))
	s.warns("The log of one of them", "secret")
}

func (s *transcript) calls() {
	n := nodetest.New(s.t, 1, s.logging()).Node(0)
	s.locks(n)
	s.keys(n)
	s.limits(n)
	s.queues(n)
	s.ok(n.Close())
	s.fails("A call after Close")(n.KV("").Get(s.t.Context(), "color"))
}

func (s *transcript) locks(n *node.Node) {
	ctx, m := s.t.Context(), n.Mutex("report")
	hold, err := m.Lock(ctx)
	s.ok(err)
	s.fails("TryLock of a held lock")(m.TryLock(ctx))
	s.fails("Lock times out")(m.Lock(s.within(time.Second)))
	s.fails("A holder locks again")(m.Lock(hold.Context()))
	s.ok(hold.Unlock(ctx))
	s.fails("A write is guarded by a released lock")(n.KV("").Put(ctx, "color", nil, kv.Guard(hold)))
	s.fails("A lock has no name")(n.Mutex("").Lock(ctx))
	s.fails("More permits than the semaphore has")(n.Semaphore("pool", 2).Acquire(ctx, 3))
	s.fails("An election has no leader")(n.Election("scheduler").Leader(ctx))
	s.fails("A session's TTL is short")(n.Session(ctx, 2*time.Second))
	session, err := n.Session(ctx, 10*time.Second)
	s.ok(err)
	s.ok(session.Close(ctx))
	s.fails("A closed session is used")(m.Lock(ctx, lock.WithSession(session)))
}

func (s *transcript) keys(n *node.Node) {
	ctx, keys := s.t.Context(), n.KV("")
	s.fails("Get of a missing key")(keys.Get(ctx, "color"))
	rev, err := keys.Put(ctx, "color", []byte("red"))
	s.ok(err)
	s.fails("IfAbsent of a key that exists")(keys.Put(ctx, "color", nil, kv.IfAbsent()))
	s.ok(keys.Put(ctx, "color", []byte("blue")))
	s.fails("IfRev of a key that has changed")(keys.Put(ctx, "color", nil, kv.IfRev(rev)))
	s.fails("A value is too large")(keys.Put(ctx, "color", make([]byte, kv.MaxValue+1)))
	s.fails("A value has another type")(kv.MapOf[struct{ R, G, B int }](keys).Get(ctx, "color"))
	s.ok(keys.Put(ctx, "size", []byte("1"), kv.OnceKey("request-1")))
	s.fails("A OnceKey is reused")(keys.Put(ctx, "size", []byte("2"), kv.OnceKey("request-1")))
	s.ok(n.Admin().SetLimit(ctx, node.LimitKeys, 1))
	s.fails("The cluster's limit of keys is reached")(keys.Put(ctx, "shape", nil))
}

func (s *transcript) limits(n *node.Node) {
	ctx, l := s.t.Context(), n.Limiter("api", limit.Limit{Rate: 1, Per: time.Minute, Mode: limit.Strict})
	s.ok(l.Allow(ctx, "ada", 1))
	s.fails("Wait would outlast its deadline")(l.Wait(s.within(time.Second), "ada", 1))
	s.fails("More tokens than the burst")(l.Wait(ctx, "ada", 5))
	s.fails("A limiter is opened with another rate")(n.Limiter("api", limit.Limit{Rate: 2, Mode: limit.Strict}).Allow(ctx, "ada", 1))
	s.fails("A limiter has no rate")(n.Limiter("empty", limit.Limit{}).Allow(ctx, "ada", 1))
}

func (s *transcript) queues(n *node.Node) {
	ctx := s.t.Context()
	s.fails("A queue's Lease is short")(workqueue.Open[string](n, "mail", workqueue.Config{Lease: time.Second}))
	q, err := workqueue.Open[string](n, "mail", workqueue.Config{MaxReady: 2})
	s.ok(err)
	id, err := q.Submit(ctx, "hello", workqueue.Unique("ada", time.Hour), workqueue.MaxAttempts(1))
	s.ok(err)
	s.fails("A unique task is submitted twice")(q.Submit(ctx, "hello", workqueue.Unique("ada", time.Hour)))
	s.ok(q.Submit(ctx, "later", workqueue.Delay(time.Hour)))
	s.fails("A queue is full")(q.Submit(s.within(time.Second), "more"))
	s.fails("A payload is too large")(q.Submit(ctx, strings.Repeat("x", 2<<20)))
	s.fails("Wait for a task without a worker")(q.Wait(s.within(time.Second), id))
	_ = q.Handle(s.within(time.Second), func(context.Context, *workqueue.Task[string]) error { return os.ErrPermission }, workqueue.Workers{N: 1})
	s.warns("A task has failed its last attempt", "permission denied")
}

func (s *transcript) outage() {
	c, ctx := nodetest.New(s.t, 3, s.logging()), s.t.Context()
	n := c.Node(0)
	hold, err := n.Mutex("report").Lock(ctx)
	s.ok(err)
	c.Crash(1, 2)
	time.Sleep(time.Minute)
	s.fails("A lock is lost with the quorum")(context.Cause(hold.Context()))
	s.fails("Two of three voters are down")(n.KV("").Get(s.within(5*time.Second), "color"))
	for _, i := range []int{1, 2} {
		c.Wipe(i)
		s.ok(c.Begin(ctx, i))
	}
	s.fails("They return with empty directories")(n.Ready(s.within(30 * time.Second)))
}

func (s *transcript) upgrade() {
	c, ctx := nodetest.Empty(s.t, 2), s.t.Context()
	s.ok(c.Begin(ctx, 0))
	s.ok(c.BeginAt(ctx, 1, version.Oldest))
	s.ok(c.Node(0).Ready(s.within(time.Minute)))
	s.fails("Finalizing needs the new build on every node")(nil, c.Node(0).Admin().Finalize(s.within(time.Minute)))
}
