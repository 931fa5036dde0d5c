package access_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"iter"
	"log/slog"
	"math/big"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/barrier"
	"github.com/clatter-go/clatter/consensus/counter"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/seam/primitive"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

// authority returns a function that issues certificates with a common name and a unit.
func authority(t *testing.T) func(name, unit string) *tls.Config {
	var ca *x509.Certificate
	var caKey ed25519.PrivateKey
	issue := func(c *x509.Certificate) (*x509.Certificate, ed25519.PrivateKey) {
		public, key, err := ed25519.GenerateKey(nil)
		require.NoError(t, err)
		if c.SerialNumber, c.NotAfter = big.NewInt(1), time.Now().Add(24*time.Hour); c.IsCA {
			ca, caKey = c, key
		}
		raw, err := x509.CreateCertificate(nil, c, ca, public, caKey)
		require.NoError(t, err)
		c, err = x509.ParseCertificate(raw)
		require.NoError(t, err)
		return c, key
	}
	ca, _ = issue(&x509.Certificate{Subject: pkix.Name{CommonName: "ca"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign})
	roots := x509.NewCertPool()
	roots.AddCert(ca)
	return func(name, unit string) *tls.Config {
		leaf, key := issue(&x509.Certificate{Subject: pkix.Name{CommonName: name, OrganizationalUnit: []string{unit}}})
		return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{{Certificate: [][]byte{leaf.Raw}, PrivateKey: key}}}
	}
}

func unit(name string) func(*x509.Certificate) bool {
	return func(c *x509.Certificate) bool { return slices.Contains(c.Subject.OrganizationalUnit, name) }
}

var policy = node.Policy{
	{Match: unit("core"), Vote: true},
	{Match: unit("app"), Write: []string{"app"}, Read: []string{"config/"}},
}

// The nodes below 3 may vote, and the others only use their prefixes.
const (
	app       = 3 // has the policy
	unguarded = 4 // has no Authorize, and asks to bootstrap and to vote
)

func inCluster(t *testing.T, test func(*testing.T, context.Context, *nodetest.Cluster), tune ...nodetest.Option) {
	synctest.Test(t, func(t *testing.T) {
		certify := authority(t)
		c := nodetest.New(t, 5, append([]nodetest.Option{nodetest.Configure(func(i int, c *node.Config) {
			c.Join, c.Expect = c.Join[:3], 3
			c.PeerName = func(c *x509.Certificate) (string, error) { return c.Subject.CommonName, nil }
			if c.TLS = certify(c.Name, "core"); i >= app {
				c.TLS = certify(c.Name, "app")
			}
			if i != unguarded {
				c.Authorize = policy
			}
		})}, tune...)...)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		defer cancel()
		test(t, ctx, c)
	})
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func errOf[T any](_ T, err error) error { return err }

func first[T any](all iter.Seq2[T, error]) error {
	for _, err := range all {
		return err
	}
	return nil
}

// requireDenied also checks that the error claims no other outcome.
func requireDenied(t *testing.T, err error, msg string) *consensus.DeniedError {
	t.Helper()
	require.ErrorIs(t, err, consensus.ErrDenied, msg)
	require.NotErrorIs(t, err, consensus.ErrUnknown, msg)
	require.NotErrorIs(t, err, consensus.ErrNoQuorum, msg)
	denied, ok := errors.AsType[*consensus.DeniedError](err)
	require.True(t, ok, msg)
	return denied
}

type database struct{}

func (database) Commit(context.Context, twophase.ID) error       { return nil }
func (database) Rollback(context.Context, twophase.ID) error     { return nil }
func (database) Prepared(context.Context) ([]twophase.ID, error) { return nil, nil }

func succeed(context.Context, *workqueue.Task[int]) error { return nil }

// whileRunning calls fn while run runs, and joins their errors.
func whileRunning(ctx context.Context, run func(context.Context) error, fn func() error) error {
	ctx, stop := context.WithCancel(ctx)
	ended := make(chan error)
	go func() { ended <- run(ctx) }()
	err := fn()
	stop()
	return errors.Join(err, <-ended)
}

type use struct {
	kind node.Kind
	call func(name string) error
}

// uses returns a use of each primitive under a name.
func uses(ctx context.Context, n *node.Node) map[string]use {
	keys := n.KV("")
	queue := func(name string) *workqueue.Queue[int] { return must(workqueue.Open[int](n, name, workqueue.Config{})) }
	withCatalog := func(fn func(*service.Catalog) error) error {
		c := service.Open(n, service.Config{Logger: slog.New(slog.DiscardHandler)})
		return errors.Join(fn(c), c.Close())
	}
	serviceName := strings.NewReplacer("/", "-").Replace
	nothing := func(context.Context, *lock.Hold) error { return nil }
	return map[string]use{
		"put":      {node.KindKey, func(s string) error { return errOf(keys.Put(ctx, s, nil)) }},
		"append":   {node.KindKey, func(s string) error { return errOf(keys.Append(ctx, s+"/", nil)) }},
		"scan":     {node.KindKey, func(s string) error { return first(keys.Scan(ctx, s)) }},
		"stale":    {node.KindKey, func(s string) error { return first(keys.Scan(ctx, s, kv.Stale(time.Minute))) }},
		"watch":    {node.KindKey, func(s string) error { return first(primitive.Keeper(n).Unobserved.Watch(ctx, command.TopicKeys, s, 0)) }},
		"resync":   {node.KindKey, func(s string) error { return first(keys.Watch(ctx, s, kv.Resync())) }},
		"once key": {node.KindOnceKey, func(s string) error { return errOf(n.Counter("app/c").Add(ctx, 1, counter.OnceKey(s))) }},
		"mutex": {node.KindLock, func(s string) error {
			return n.Mutex(s).Do(ctx, func(ctx context.Context, h *lock.Hold) error {
				return errors.Join(errOf(keys.Put(ctx, s, nil, kv.Guard(h))), n.Mutex(s+"/inner").Do(ctx, nothing))
			})
		}},
		"lock all":  {node.KindLock, func(s string) error { return errOf(n.LockAll(ctx, []string{"app/all/" + s, s})) }},
		"semaphore": {node.KindSemaphore, func(s string) error { return errOf(n.Semaphore(s, 2).Acquire(ctx, 1)) }},
		"election":  {node.KindElection, func(s string) error { return errOf(n.Election(s).Campaign(ctx, nil)) }},
		"observe":   {node.KindElection, func(s string) error { return first(n.Election(s).Observe(ctx)) }},
		"fence":     {node.KindFence, func(s string) error { return n.Fence().Run(ctx, s, 1, func(context.Context) error { return nil }) }},
		"counter":   {node.KindCounter, func(s string) error { return errOf(n.Counter(s).Next(ctx)) }},
		"limiter":   {node.KindLimiter, func(s string) error { return n.Limiter(s, limit.Limit{Rate: 10}).Wait(ctx, "k", 1) }},
		"latch": {node.KindBarrier, func(s string) error {
			return errors.Join(n.Latch(s, 1).CountDown(ctx), n.Latch(s, 1).Wait(ctx))
		}},
		"barrier": {node.KindBarrier, func(s string) error { return errOf(n.Barrier(s, 1).Enter(ctx)) }},
		"once": {node.KindOnce, func(s string) error {
			_, _, err := once.Do(ctx, n, s, func(context.Context, lock.Token) (int, error) { return 1, nil })
			return err
		}},
		"queue": {node.KindQueue, func(s string) error {
			q := queue(s)
			id, err := q.Submit(ctx, 1)
			if err != nil {
				return err
			}
			return whileRunning(ctx, func(ctx context.Context) error { return q.Handle(ctx, succeed, workqueue.Workers{}) },
				func() error { return errOf(q.Wait(ctx, id)) })
		}},
		"cancel": {node.KindQueue, func(s string) error {
			id, err := queue(s).Submit(ctx, 1)
			if err != nil {
				return err
			}
			return queue(s).Cancel(ctx, id, "test")
		}},
		"cron": {node.KindQueue, func(s string) error {
			return queue(s).Cron(ctx, "c", workqueue.Every(time.Hour), func(time.Time) int { return 1 }, 0)
		}},
		"saga": {node.KindSaga, func(s string) error {
			g := must(saga.Open(n, s, saga.Config{}, saga.Step[int]{Name: "s", Do: func(context.Context, saga.Call, *int) error { return nil }}))
			if err := g.Start(ctx, "1", 1); err != nil {
				return err
			}
			return whileRunning(ctx, func(ctx context.Context) error { return g.Handle(ctx, workqueue.Workers{}) },
				func() error { return errOf(g.Wait(ctx, "1")) })
		}},
		"register": {node.KindService, func(s string) error {
			return withCatalog(func(c *service.Catalog) error {
				return errOf(c.Register(ctx, service.Instance{Name: serviceName(s), Addr: "127.0.0.1:1"}))
			})
		}},
		"lookup": {node.KindService, func(s string) error {
			return withCatalog(func(c *service.Catalog) error { return errOf(c.Lookup(ctx, serviceName(s))) })
		}},
		"twophase": {node.KindCoordinator, func(s string) error {
			c := must(twophase.Open(n, s, map[string]twophase.Participant{"db": database{}}, twophase.Config{}))
			return whileRunning(ctx, c.Run, func() error {
				return c.Do(ctx, func(ctx context.Context, tx *twophase.Tx) error {
					return tx.Prepare(ctx, "db", func(context.Context, twophase.ID) error { return nil })
				})
			})
		}},
	}
}

func TestEveryPrimitiveWorksWithinThePrefixesAndIsRefusedOutside(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		n, all := c.Node(unguarded), uses(ctx, c.Node(unguarded))
		for what, u := range all {
			require.NoError(t, u.call("app/"+strings.ReplaceAll(what, " ", "")), what)
		}
		for i := range 3 {
			for action, count := range c.Node(i).Activity().Denied {
				assert.True(t, count == 0 || action == node.ActionVote, "a permitted use was refused %s", action)
			}
		}
		for what, u := range all {
			began := time.Now()
			denied := requireDenied(t, u.call("other/x"), what)
			assert.Less(t, time.Since(began), time.Second, what)
			assert.Equal(t, u.kind, denied.Kind, what)
			assert.Equal(t, n.Name(), denied.Node, what)
			assert.Regexp(t, `^other[/-]x/?$`, denied.Name, what)
			assert.Equal(t, "none of the node's roles allows it", denied.Reason, what)
		}

		q := must(workqueue.Open[int](n, "other/q", workqueue.Config{}))
		id := must(must(workqueue.Open[int](c.Node(0), "other/q", workqueue.Config{})).Submit(ctx, 1))
		_ = requireDenied(t, q.Handle(ctx, succeed, workqueue.Workers{}), "handle")
		_ = requireDenied(t, errOf(q.Reserve(ctx, time.Minute)), "reserve")
		_ = requireDenied(t, errOf(q.Wait(ctx, id)), "wait")
		own := must(workqueue.Open[int](n, "app/q", workqueue.Config{}))
		_ = requireDenied(t, errOf(own.Submit(ctx, 1, workqueue.After(id))), "after")
		_ = requireDenied(t, own.Pause(ctx), "pause")
		_ = requireDenied(t, errOf(n.KV("").Put(ctx, "config/x", nil)), "read only")
		require.ErrorIs(t, errOf(n.KV("").Get(ctx, "config/x")), kv.ErrNotFound)
		_ = requireDenied(t, first(n.KV("").Scan(ctx, "ap")), "a wider prefix")
		_ = requireDenied(t, errOf(n.KV(barrier.Prefix).Put(ctx, "x", nil)), "a reserved key")
		_, err := n.KV("").Txn(ctx, func(tx *kv.Tx) error {
			tx.Put("app/half", nil)
			return errOf(q.Submit(ctx, 1, workqueue.InTx(tx)))
		})
		_ = requireDenied(t, err, "a submit in a transaction")
		require.ErrorIs(t, errOf(n.KV("").Get(ctx, "app/half")), kv.ErrNotFound)

		var wg sync.WaitGroup
		for _, i := range []int{0, app, unguarded} {
			wg.Go(func() {
				b := c.Node(i).Barrier("app/meet", 3)
				assert.NoError(t, errors.Join(errOf(b.Enter(ctx)), b.Leave(ctx)))
			})
		}
		wg.Wait()
		require.NoError(t, n.Leave(ctx))
		require.NoError(t, c.Node(app).Leave(ctx))
	})
}

func TestARestrictedNodeCannotAdministrate(t *testing.T) {
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		var backup bytes.Buffer
		require.NoError(t, c.Node(0).Admin().Snapshot(ctx, &backup))
		other := must(c.Node(0).Session(ctx, time.Minute))
		n := c.Node(unguarded)
		a := n.Admin()
		for _, try := range []struct {
			action node.Action
			err    error
		}{
			{node.ActionBackup, a.Snapshot(ctx, new(bytes.Buffer))},
			{node.ActionAdmin, a.Restore(ctx, &backup)},
			{node.ActionAdmin, a.Transfer(ctx, "n1")},
			{node.ActionAdmin, a.Promote(ctx, n.Name())},
			{node.ActionAdmin, a.Demote(ctx, "n1")},
			{node.ActionAdmin, a.Remove(ctx, "n1")},
			{node.ActionAdmin, a.SetLimit(ctx, node.LimitSessions, 1000)},
			{node.ActionAdmin, a.CloseSession(ctx, other.ID(), "test")},
			{node.ActionAdmin, n.KV("app").Compact(ctx, 1)},
			{node.ActionMonitor, first(a.Sessions(ctx))},
			{node.ActionMonitor, errOf(a.Report(ctx))},
			{node.ActionMonitor, errOf(n.Resume(ctx, other.ID(), other.Secret()))},
			{node.ActionManage, n.Mutex("app/m").RevokeUnsafe(ctx, "test")},
		} {
			assert.Equal(t, try.action, requireDenied(t, try.err, string(try.action)).Action, try.err)
		}
		require.NoError(t, errOf(n.Metrics(ctx)))
		require.NoError(t, c.Node(1).Admin().Transfer(ctx, "n2"))
	})
}

func TestOnlyAnAdminFinalizes(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		_ = requireDenied(t, c.Node(unguarded).Admin().Finalize(ctx), "finalize")
		require.NoError(t, c.Node(1).Admin().Finalize(ctx))
	}, nodetest.Configure(func(_ int, c *node.Config) { c.FinalizeAfter = node.FinalizeManually }))
}

func TestARestrictedNodeNeverBecomesAVoterOrStandby(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		c.Crash(0)
		time.Sleep(20 * time.Second)
		s := must(c.Node(1).Status(ctx))
		assert.ElementsMatch(t, []string{"n0", "n1", "n2"}, s.Voters)
		assert.Empty(t, s.Standbys)
		assert.Zero(t, must(c.Node(unguarded).Status(ctx)).Applied)
		require.NoError(t, errOf(c.Node(app).KV("app/").Put(ctx, "k", nil)))
	}, nodetest.Configure(func(_ int, c *node.Config) { c.ReplaceAfter = time.Second }))
}

func TestANodeThatMayVoteStillBecomesAStandby(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		time.Sleep(15 * time.Second)
		assert.Equal(t, []string{"n3"}, must(c.Node(1).Status(ctx)).Standbys)
	}, nodetest.Configure(func(i int, c *node.Config) {
		if c.Authorize = append(node.Policy{{Nodes: []string{"n3"}, Vote: true}}, policy...); i == app {
			c.Expect = 0
		}
	}))
}

func TestARestrictedNodeCannotUseAnothersSession(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		other := must(c.Node(app).Session(ctx, 5*time.Second))
		held := must(c.Node(app).Mutex("app/m").Lock(ctx, lock.WithSession(other)))
		n, id := c.Node(unguarded), command.SessionID(other.ID())
		own := must(n.Session(ctx, time.Minute))
		send := func(s command.SessionID, op command.Op, body command.Message) error {
			return errOf(primitive.Keeper(n).Unobserved.Do(ctx, command.Cmd{Session: s, Seq: 1000, Op: op, Body: command.Encode(body)}, nil))
		}
		mine, ref := command.SessionID(own.ID()), command.HoldRef{Session: id, Seq: 1}
		for what, err := range map[string]error{
			"close":     send(id, command.OpCloseSession, &command.CloseSession{}),
			"batch":     send(id, command.OpSubmitBatch, &command.Batch{}),
			"replay":    errOf(primitive.Keeper(n).Unobserved.Do(ctx, command.Cmd{Session: id, Seq: 1, Floor: 1000, Op: command.OpSuspend}, nil)),
			"renew":     send(0, command.OpKeepAlive, &command.KeepAlive{Sessions: []command.SessionID{mine, id}}),
			"name":      send(0, command.OpOpenSession, &command.OpenSession{TTL: 1e9, Node: "n3"}),
			"ephemeral": send(mine, command.OpTxn, &command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "app/k", Session: id}}}),
			"guard":     send(mine, command.OpTxn, &command.Txn{Guards: []command.Guard{{Space: command.SpaceLock, Name: "app/m", Hold: ref}}}),
			"lineage":   send(mine, command.OpAcquire, &command.Acquire{Space: command.SpaceLock, Name: "app/n", Lineage: []command.HoldRef{ref}}),
			"query":     errOf(primitive.Keeper(n).Unobserved.Query(ctx, &command.Query{Kind: command.QuerySession, Session: id})),
		} {
			assert.Equal(t, node.ActionAdmin, requireDenied(t, err, what).Action, what)
		}

		require.NoError(t, errOf(primitive.Keeper(c.Node(app)).Unobserved.Do(ctx, command.Cmd{
			Op: command.OpOpenSession, Body: command.Encode(&command.OpenSession{TTL: 1e11, Node: "n3", Boot: 1, Origin: 7}),
		}, nil)))
		_ = requireDenied(t, send(0, command.OpOpenSession, &command.OpenSession{TTL: 1e9, Node: "n4", Boot: 2, Origin: 7}), "origin")

		// A session that does not exist yet could be anybody's when the command is applied.
		brief, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err := primitive.Keeper(n).Unobserved.Do(brief, command.Cmd{Session: id + 1000, Seq: 1, Op: command.OpCloseSession}, nil)
		require.ErrorIs(t, err, context.DeadlineExceeded)

		// The grant goes to the session's owner, although another node has asked for its events.
		var stolen atomic.Int32
		defer primitive.Keeper(n).Unobserved.Route(id, func(e command.Event) {
			if e.Kind != command.EventResync {
				stolen.Add(1)
			}
		})()
		time.AfterFunc(time.Second, func() { assert.NoError(t, held.Unlock(ctx)) })
		require.NoError(t, errOf(c.Node(app).Mutex("app/m").Lock(ctx, lock.WithSession(other))))
		assert.Zero(t, stolen.Load())
	})
}

func TestSessionsAreResumedAndTheOthersOfTheirNodeLiveOn(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		n := c.Node(app)
		s := must(n.Session(ctx, 5*time.Second))
		secret := s.Secret()
		require.NoError(t, s.Suspend(ctx))
		s = must(n.Resume(ctx, s.ID(), secret))
		require.NoError(t, s.Close(ctx))
		require.ErrorIs(t, errOf(n.Resume(ctx, s.ID(), secret)), session.ErrNotFound)

		kept, taken := must(n.Session(ctx, 5*time.Second)), must(n.Session(ctx, 5*time.Second))
		heir := must(c.Node(0).Resume(ctx, taken.ID(), taken.Secret()))
		time.Sleep(10 * time.Second)
		assert.Equal(t, []bool{true, true, false}, []bool{kept.Valid(), heir.Valid(), taken.Valid()})
	})
}

func TestARelayedRequestHasItsCallersPermissions(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for name, relaysAuthorize := range map[string]bool{"relays with Authorize": true, "relays without": false} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
				require.NoError(t, c.Node(0).Admin().Transfer(ctx, "n0"))
				c.OneWay(0, unguarded)
				c.OneWay(unguarded, 0)
				n := c.Node(unguarded)
				require.NoError(t, errOf(n.KV("").Put(ctx, "app/k", nil)))
				assert.Equal(t, "n4", requireDenied(t, errOf(n.KV("").Put(ctx, "other/k", nil)), "put").Node)
				_ = requireDenied(t, errOf(n.KV("").Get(ctx, "other/k")), "get")
				assert.Equal(t, "n0", c.WaitLeader(ctx))
			}, nodetest.Configure(func(i int, c *node.Config) {
				if i == 1 || i == 2 {
					if !relaysAuthorize {
						c.Authorize = nil
					}
				} else if i >= app {
					c.NonVoter = true
				}
			}))
		})
	}
}

func TestVolatileTasksMoveOnlyBetweenPermittedNodes(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		moves := func(name string, from, to int) bool {
			open := func(i int) *workqueue.Queue[int] {
				return must(workqueue.Open[int](c.Node(i), name, workqueue.Config{Mode: workqueue.Volatile}))
			}
			brief, cancel := context.WithTimeout(ctx, 5*time.Second)
			defer cancel()
			id := must(open(from).Submit(ctx, 1))
			return whileRunning(ctx, func(ctx context.Context) error { return open(to).Handle(ctx, succeed, workqueue.Workers{}) },
				func() error { return errOf(open(from).Wait(brief, id)) }) == nil
		}
		assert.True(t, moves("app/in", 0, unguarded))
		assert.True(t, moves("app/out", unguarded, 0))
		assert.False(t, moves("other/in", 0, unguarded), "a task was stolen")
		assert.False(t, moves("other/out", unguarded, 0), "a task was planted")

		id := must(must(workqueue.Open[int](c.Node(0), "other/w", workqueue.Config{Mode: workqueue.Volatile})).Submit(ctx, 1))
		q := must(workqueue.Open[int](c.Node(unguarded), "other/w", workqueue.Config{Mode: workqueue.Volatile}))
		_ = requireDenied(t, errOf(q.Wait(ctx, id)), "wait")
	})
}

type lockedLog struct {
	mu sync.Mutex
	b  strings.Builder
}

func (l *lockedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedLog) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.b.String(), text)
}

func TestRefusalsAreCountedAndLoggedAndLeaveTheSessionUsable(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	var log lockedLog
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		const calls = 5000 // more than a session may leave unacknowledged
		keys := c.Node(app).KV("")
		var wg sync.WaitGroup
		for range 100 {
			wg.Go(func() {
				for range calls / 100 {
					assert.ErrorIs(t, errOf(keys.Put(ctx, "other/\x1b", nil)), consensus.ErrDenied)
				}
			})
		}
		wg.Wait()
		require.NoError(t, errOf(keys.Put(ctx, "app/k", nil)))
		assert.Equal(t, 1, log.count("peer=n3 action=write kind=key"))
		all := must(c.Node(c.Index(c.WaitLeader(ctx))).Metrics(ctx))
		metric := all[slices.IndexFunc(all, func(m node.Metric) bool { return m.Name == "clatter_denied_total" })]
		assert.Contains(t, metric.Samples, node.Sample{Labels: []string{"write"}, Value: calls})
	}, nodetest.Configure(func(_ int, c *node.Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) }))
}

func TestAPanicRefusesAndTheLeaderChecksItsOwnRequests(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		for i := range 5 {
			n := c.Node(i)
			for _, err := range []error{
				errOf(n.KV("").Put(ctx, "app/panic", nil)), errOf(n.KV("").Get(ctx, "app/panic")),
				errOf(n.KV("").Get(ctx, "app/panic", kv.Stale(time.Minute))), first(primitive.Keeper(n).Unobserved.Watch(ctx, command.TopicKeys, "app/panic", 0)),
				n.Admin().Snapshot(ctx, new(bytes.Buffer)), n.Admin().Transfer(ctx, "n1"),
			} {
				assert.Equal(t, "Authorize panicked", requireDenied(t, err, n.Name()).Reason)
			}
			require.NoError(t, errOf(n.KV("").Put(ctx, "app/k", nil)))
		}
	}, nodetest.Configure(func(_ int, c *node.Config) {
		c.Authorize = node.AuthorizeFunc(func(a node.Access) error {
			if a.Name == "app/panic" || a.Action == node.ActionBackup || a.Action == node.ActionAdmin {
				panic("test")
			}
			return policy.Authorize(a)
		})
	}))
}

func TestAfterAPermissionIsWithdrawnHoldsEndAndCopiesKeepTheirAnswers(t *testing.T) {
	testsize.Medium(t)
	var withdrawn atomic.Bool
	inCluster(t, func(t *testing.T, ctx context.Context, c *nodetest.Cluster) {
		n := c.Node(app)
		held, s := must(n.Mutex("app/m").Lock(ctx)), must(n.Session(ctx, time.Minute))
		add := command.Cmd{Session: command.SessionID(s.ID()), Seq: 1, Op: command.OpAdd, Body: command.Encode(&command.Add{Name: "app/c", Delta: 7})}
		require.NoError(t, errOf(primitive.Keeper(n).Unobserved.Do(ctx, add, nil)))
		withdrawn.Store(true)
		assert.EqualValues(t, 7, must(primitive.Keeper(n).Unobserved.Do(ctx, add, nil)).N)
		add.Seq++
		_ = requireDenied(t, errOf(primitive.Keeper(n).Unobserved.Do(ctx, add, nil)), "a new command")
		require.NoError(t, held.Unlock(ctx))
		require.NoError(t, errOf(c.Node(0).Mutex("app/m").TryLock(ctx)))

		// Acknowledging the numbers of the session's next process does not make its commands copies.
		add.Seq = command.Sequences(1) + 1
		require.NoError(t, errOf(primitive.Keeper(n).Unobserved.Do(ctx, command.Cmd{Session: add.Session, Seq: 3, Done: []uint64{add.Seq}, Op: command.OpLend}, nil)))
		_ = requireDenied(t, errOf(primitive.Keeper(n).Unobserved.Do(ctx, add, nil)), "a command of the next process")
	}, nodetest.Configure(func(_ int, c *node.Config) {
		c.Authorize = node.AuthorizeFunc(func(a node.Access) error {
			if withdrawn.Load() {
				return policy[:1].Authorize(a)
			}
			return policy.Authorize(a)
		})
	}))
}

func TestAnEmptyAuthorizerIsRefusedAtStart(t *testing.T) {
	for _, a := range []node.Authorizer{node.Policy{}, node.AuthorizeFunc(nil)} {
		_, err := node.Start(t.Context(), node.Config{Authorize: a})
		require.ErrorContains(t, err, "config: Authorize")
	}
}

func TestPolicyAllowsWhatItsRolesSay(t *testing.T) {
	p := node.Policy{
		{Nodes: []string{" ops-* "}, Admin: true},
		{Nodes: []string{"saver"}, Backup: true},
		{Nodes: []string{"web"}, Manage: []string{"web/"}, Sites: []string{"fra"}},
		{Nodes: []string{"*"}, Read: []string{""}, Kinds: []node.Kind{node.KindService}},
		{Match: func(*x509.Certificate) bool { return true }, Vote: true},
	}
	for a, want := range map[node.Access]bool{
		{Node: "ops-1", Action: node.ActionAdmin}:                              true,
		{Node: "ops-1", Action: node.ActionVote}:                               false,
		{Node: "ops", Action: node.ActionAdmin}:                                false,
		{Node: "saver", Action: node.ActionMonitor}:                            true,
		{Node: "saver", Action: node.ActionAdmin}:                              false,
		{Node: "web", Action: node.ActionWork, Name: "web/q"}:                  true,
		{Node: "web", Action: node.ActionManage, Name: "web/q", Site: "fra"}:   true,
		{Node: "web", Action: node.ActionRead, Name: "web/q", Site: "ams"}:     false,
		{Node: "web2", Action: node.ActionRead, Name: "web/q"}:                 false,
		{Node: "x", Action: node.ActionRead, Kind: node.KindService}:           true,
		{Node: "x", Action: node.ActionWrite, Kind: node.KindService}:          false,
		{Node: "x", Action: node.ActionRead, Kind: node.KindKey}:               false,
		{Node: "x", Action: node.ActionVote, Certificate: &x509.Certificate{}}: true,
	} {
		assert.Equal(t, want, p.Authorize(a) == nil, "%+v", a)
	}
}
