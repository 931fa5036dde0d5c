package node_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/node/site"
	"github.com/clatter-go/clatter/transport"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
	"github.com/clatter-go/clatter/workqueue/shard"
)

const (
	firstMember = "127.0.0.1:7946" // of nodetest
	clientAddr  = "127.0.0.100:7946"
)

// clientRig is a cluster in fake time, and what a client of it starts with.
type clientRig struct {
	*nodetest.Cluster
	t   *testing.T
	cfg node.Config // n0's, with ClientOnly and another address
	env seam.Env
}

func withMembers(t *testing.T, members int, tune func(*node.Config), test func(*testing.T, *clientRig)) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &clientRig{t: t}
		r.Cluster = nodetest.New(t, members, nodetest.Configure(func(i int, c *node.Config) {
			if tune != nil {
				tune(c)
			}
			if i == 0 {
				r.cfg = *c
			}
		}))
		r.cfg.ClientOnly, r.cfg.Listen, r.env.Listen = true, clientAddr, r.Network().Listen
		test(t, r)
	})
}

func (r *clientRig) start() *node.Node {
	r.t.Helper()
	n, err := node.Start(seam.With(r.t.Context(), r.env), r.cfg)
	require.NoError(r.t, err)
	r.t.Cleanup(func() { require.NoError(r.t, n.Close()) })
	return n
}

// within returns a context that ends after d, or with the test.
func (r *clientRig) within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(r.t.Context(), d)
	r.t.Cleanup(cancel)
	return ctx
}

func (r *clientRig) put(n *node.Node, key string) {
	r.t.Helper()
	_, err := n.KV("").Put(r.within(30*time.Second), key, nil)
	require.NoError(r.t, err)
}

func openMail(t testing.TB, n *node.Node) *workqueue.Queue[string] {
	t.Helper()
	q, err := workqueue.Open[string](n, "mail", workqueue.Config{})
	require.NoError(t, err)
	return q
}

// handleMail runs the tasks of the queue on n, and returns their number so far.
func handleMail(t *testing.T, n *node.Node) *atomic.Int32 {
	q, ran := openMail(t, n), new(atomic.Int32)
	go func() {
		_ = q.Handle(t.Context(), func(_ context.Context, task *workqueue.Task[string]) error { // it ends with the test
			ran.Add(1)
			return task.SetResult("sent to " + task.Payload)
		}, workqueue.Workers{N: 1})
	}()
	return ran
}

func memberNames(n *node.Node) (names []string) {
	for m := range n.Members() {
		names = append(names, m.Name)
	}
	return names
}

func TestAClientSubmitsWithoutBecomingAMember(t *testing.T) {
	withMembers(t, 3, nil, func(t *testing.T, r *clientRig) {
		handleMail(t, r.Node(1))
		began, client := time.Now(), r.start()
		require.Regexp(t, `^n0-[a-z2-7]{8}$`, client.Name())
		q := openMail(t, client)
		id, err := q.Submit(t.Context(), "ada")
		require.NoError(t, err)
		result, err := q.Wait(t.Context(), id)
		require.NoError(t, err)
		var text string
		require.NoError(t, result.Into(&text))
		require.Equal(t, "sent to ada", text)
		require.Less(t, time.Since(began), 100*time.Millisecond, "no step waits for a timer")

		time.Sleep(5 * time.Second)
		for _, n := range []*node.Node{client, r.Node(0), r.Node(2)} {
			require.Equal(t, []string{"n0", "n1", "n2"}, memberNames(n))
		}
		r.cfg.Listen = "127.0.0.101:7946"
		r.put(r.start(), "a second client has the same configuration")
		r.put(client, "the first one goes on")
	})
}

func TestNodetestStartsAndRestartsAClient(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 2, nodetest.Configure(func(i int, c *node.Config) { c.ClientOnly = i == 1 }))
		c.Crash(1)
		c.Restart(1)
		require.Equal(t, 1, c.Index(c.Node(1).Name()))
		require.Equal(t, []string{"n0"}, memberNames(c.Node(1)))
	})
}

func TestAClientThatCannotReachAnyClusterIsAConfigError(t *testing.T) {
	missing, seed := filepath.Join(t.TempDir(), "secret"), []string{"127.0.0.1:1"}
	for want, cfg := range map[string]node.Config{
		"config: Join: a client cannot form a cluster": {},
		"config: Join: a client cannot form":           {Join: []string{" "}, Expect: 3},
		"config: Join: a client cannot use lan://":     {Join: []string{"lan://"}, Secret: "a secret of the tests"},
		"config: SecretFile: the file does not exist":  {Join: seed, SecretFile: missing},
		`config: Name: "a b":`:                         {Join: seed, Name: "a b"},
		"config: Secret: it may be empty only":         {Discover: discoverFunc(nil)},
	} {
		cfg.ClientOnly, cfg.Logger = true, quiet()
		ctx := seam.With(t.Context(), seam.Env{Listen: func(string) (net.PacketConn, error) { return nil, errors.New("no socket in this test") }})
		_, err := node.Start(ctx, cfg)
		require.ErrorAs(t, err, new(*node.ConfigError))
		require.ErrorContains(t, err, want)
	}
	require.NoFileExists(t, missing)
}

func TestAClientRefusesWhatNeedsAMember(t *testing.T) {
	withMembers(t, 1, nil, func(t *testing.T, r *clientRig) {
		client, ctx, workers := r.start(), r.within(10*time.Second), workqueue.Workers{N: 1}
		q := openMail(t, client)
		orders, err := saga.Open(client, "orders", saga.Config{}, saga.Step[int]{Name: "pay", Do: func(context.Context, saga.Call, *int) error { return nil }})
		require.NoError(t, err)
		group, err := shard.Open(client, "rooms", shard.Config{Count: 1})
		require.NoError(t, err)
		defer group.Close()
		catalog := service.Open(client, service.Config{})
		_, reserveErr := q.Reserve(ctx, time.Minute)
		_, volatileErr := workqueue.Open[int](client, "volatile", workqueue.Config{Mode: workqueue.Volatile})
		_, registerErr := catalog.Register(ctx, service.Instance{Name: "web", Addr: "127.0.0.100:80"})
		for call, err := range map[string]error{
			"Handle":      q.Handle(ctx, func(context.Context, *workqueue.Task[string]) error { return nil }, workers),
			"HandleBatch": q.HandleBatch(ctx, func(context.Context, []*workqueue.BatchTask[string]) error { return nil }, workqueue.Batch{}, workers),
			"Reserve":     reserveErr,
			"volatile":    volatileErr,
			"saga":        orders.Handle(ctx, workers),
			"Register":    registerErr,
			"shards":      group.Run(ctx, func(context.Context, *shard.Shard) error { return nil }),
			"gateway":     site.Serve(ctx, client, site.Config{Site: "home", Listen: "127.0.0.100:7947"}),
		} {
			require.ErrorIs(t, err, consensus.ErrInvalid, call)
			require.ErrorContains(t, err, "ClientOnly", call)
		}

		require.NoError(t, orders.Start(ctx, "o1", 1))
		members := service.Open(r.Node(0), service.Config{})
		_, err = members.Register(ctx, service.Instance{Name: "db", Addr: "127.0.0.1:5432"})
		require.NoError(t, err)
		found, err := catalog.Lookup(ctx, "db")
		require.NoError(t, err)
		require.Len(t, found, 1)
	})
}

func TestAClientThatLeavesReleasesItsLocksAtOnce(t *testing.T) {
	withMembers(t, 1, nil, func(t *testing.T, r *clientRig) {
		for _, leave := range []func(*node.Node, context.Context) error{(*node.Node).Leave, (*node.Node).Decommission} {
			client := r.start()
			held, err := client.Mutex("job").Lock(r.within(time.Second))
			require.NoError(t, err)
			context.AfterFunc(held.Context(), func() { _ = held.Unlock(t.Context()) })
			began := time.Now()
			require.NoError(t, leave(client, t.Context()))
			require.Less(t, time.Since(began), 100*time.Millisecond, "no step waits for a timer")
			hold, err := r.Node(0).Mutex("job").Lock(r.within(time.Second))
			require.NoError(t, err)
			require.NoError(t, hold.Unlock(t.Context()))
		}
	})
}

func TestAFrozenClientLosesItsLockAndGoesOn(t *testing.T) {
	withMembers(t, 1, nil, func(t *testing.T, r *clientRig) {
		client := r.start()
		hold, err := client.Mutex("job").Lock(t.Context())
		require.NoError(t, err)
		r.Network().Hold(clientAddr, 40*time.Second) // longer than its lease and its connections last
		next, err := r.Node(0).Mutex("job").Lock(r.within(15 * time.Second))
		require.NoError(t, err)
		require.Error(t, hold.Context().Err())
		require.NoError(t, next.Unlock(t.Context()))

		again, err := client.Mutex("job").Lock(r.within(time.Minute))
		require.NoError(t, err)
		require.Greater(t, again.Token(), next.Token())
	})
}

func TestTheScheduleOfAClientRunsOnMembers(t *testing.T) {
	withMembers(t, 1, nil, func(t *testing.T, r *clientRig) {
		ran, q := handleMail(t, r.Node(0)), openMail(t, r.start())
		require.NoError(t, q.Cron(t.Context(), "digest", workqueue.Every(2*time.Second), func(time.Time) string { return "all" }, workqueue.RunOnce))
		time.Sleep(11 * time.Second)
		require.InDelta(t, 5, ran.Load(), 1)
	})
}

func TestAClientAndItsWatchOutliveItsOnlySeedAndAnOutage(t *testing.T) {
	withMembers(t, 3, nil, func(t *testing.T, r *clientRig) {
		r.cfg.Join = []string{firstMember}
		client, seen := r.start(), make(chan string, 3)
		go func() {
			for change, err := range client.KV("").Watch(t.Context(), "") {
				if err == nil && change.Kind == kv.Put {
					seen <- change.Entry.Key
				}
			}
		}()
		time.Sleep(time.Second)
		r.put(client, "before")
		r.Crash(0)
		r.put(client, "without the seed")

		r.Crash(1, 2)
		time.Sleep(20 * time.Second)
		_, err := openMail(t, client).Submit(r.within(5*time.Second), "nobody")
		require.ErrorIs(t, err, consensus.ErrNoQuorum)
		r.Restart(1, 2)
		r.put(client, "after the outage")
		time.Sleep(10 * time.Second)
		require.Len(t, seen, 3)
		require.Equal(t, []string{"before", "without the seed", "after the outage"}, []string{<-seen, <-seen, <-seen})
	})
}

func TestAClientStartsWhileItsSeedsAreSilent(t *testing.T) {
	withMembers(t, 1, nil, func(t *testing.T, r *clientRig) {
		r.Crash(0)
		began, client := time.Now(), r.start()
		require.Less(t, time.Since(began), 3*time.Second)
		require.ErrorContains(t, client.Ready(r.within(5*time.Second)), firstMember)
		r.Restart(0)
		r.put(client, "k")
	})
}

type discoverFunc func() []netip.AddrPort

func (f discoverFunc) Discover(context.Context) ([]netip.AddrPort, error) { return f(), nil }

func TestAClientFindsItsClusterByDiscover(t *testing.T) {
	withMembers(t, 1, nil, func(t *testing.T, r *clientRig) {
		listed := time.Now().Add(5 * time.Second)
		r.cfg.Join, r.cfg.Discover = []string{"lan://"}, discoverFunc(func() []netip.AddrPort {
			if time.Now().Before(listed) {
				return nil
			}
			return []netip.AddrPort{netip.MustParseAddrPort(firstMember)}
		})
		r.put(r.start(), "k")
	})
}

// hiddenConn is a socket behind a NAT: it reports a private address, at which nobody reaches it.
type hiddenConn struct{ net.PacketConn }

func (hiddenConn) LocalAddr() net.Addr {
	return net.UDPAddrFromAddrPort(netip.MustParseAddrPort("192.168.0.2:40000"))
}

func TestClientsWorkFromOnePrivateAddress(t *testing.T) {
	withMembers(t, 3, nil, func(t *testing.T, r *clientRig) {
		r.env.Listen = func(addr string) (net.PacketConn, error) {
			conn, err := r.Network().Listen(addr)
			return hiddenConn{conn}, err
		}
		first := r.start()
		r.cfg.Listen = "127.0.0.101:7946"
		second := r.start()
		require.Equal(t, first.Addr(), second.Addr())
		hold, err := first.Mutex("job").Lock(t.Context())
		require.NoError(t, err)
		r.Crash(r.Index(r.WaitLeader(t.Context())))
		time.AfterFunc(15*time.Second, func() { _ = hold.Unlock(t.Context()) }) // the next Lock shows its effect
		began := time.Now()
		_, err = second.Mutex("job").Lock(r.within(16 * time.Second))
		require.NoError(t, err)
		require.GreaterOrEqual(t, time.Since(began), 15*time.Second)
	})
}

func TestPermissionsApplyToClients(t *testing.T) {
	policy := node.Policy{{Nodes: []string{"n0"}, Vote: true}, {Nodes: []string{"web-*"}, Write: []string{"mail"}}}
	withMembers(t, 1, func(c *node.Config) { c.Authorize = policy }, func(t *testing.T, r *clientRig) {
		// The member decides, whatever the client's own policy says.
		r.cfg.Name, r.cfg.Authorize = "web", append(slices.Clone(policy), node.Role{Nodes: []string{"*"}, Admin: true})
		web, ctx := r.start(), r.within(10*time.Second)
		_, err := openMail(t, web).Submit(ctx, "ada")
		require.NoError(t, err)
		_, err = web.KV("").Put(ctx, "payroll", nil)
		require.ErrorIs(t, err, consensus.ErrDenied)

		r.cfg.Name, r.cfg.Listen = "n0", "127.0.0.101:7946" // a member's name gives a client none of its roles
		_, err = openMail(t, r.start()).Submit(ctx, "ada")
		require.ErrorIs(t, err, consensus.ErrDenied)
	})
}

func TestRunOfAClientEndsWhenItsClusterIsReplaced(t *testing.T) {
	withMembers(t, 1, func(c *node.Config) { c.Dir = "" }, func(t *testing.T, r *clientRig) {
		ctx, result := seam.With(r.within(2*time.Minute), r.env), make(chan error)
		go func() { result <- node.RunUntil(ctx, nil, r.cfg, []runFunc{untilStopped}) }()
		time.Sleep(time.Second)
		r.Crash(0)
		r.Restart(0)
		require.ErrorIs(t, <-result, node.ErrSuperseded)

		require.NoError(t, node.RunUntil(ctx, nil, r.cfg, []runFunc{func(ctx context.Context, n *node.Node) error {
			_, err := openMail(t, n).Submit(ctx, "ada")
			return err
		}}))
		stats, err := openMail(t, r.Node(0)).Stats(ctx)
		require.NoError(t, err)
		require.EqualValues(t, 1, stats.Ready)
	})
}

// The old voters have directories and may return, so the client keeps waiting for them.
func TestAClientSaysThatANewClusterHasItsSeeds(t *testing.T) {
	testsize.Large(t)
	withMembers(t, 1, nil, func(t *testing.T, r *clientRig) {
		const newMember = "127.0.0.101:7946"
		member, logs := r.cfg, new(logtest.Buffer)
		r.cfg.Join = []string{firstMember, newMember}
		r.cfg.Logger = slog.New(slog.NewTextHandler(logs, nil))
		client := r.start()
		r.put(client, "key")
		r.Crash(0)
		time.Sleep(time.Minute)
		const warning = "belongs to another cluster"
		require.Zero(t, logs.Count(warning))

		member.ClientOnly, member.Listen, member.Join, member.Dir = false, newMember, nil, t.TempDir()
		r.cfg = member
		r.put(r.start(), "key")
		time.Sleep(50 * time.Second)
		require.Equal(t, 1, logs.Count(warning), logs.String())
		require.ErrorContains(t, client.Ready(r.within(time.Second)), "if a new cluster has replaced theirs, restart this node")
	})
}

func TestAnOldClientIsToldAfterFinalizing(t *testing.T) {
	withMembers(t, 1, func(c *node.Config) { c.FinalizeAfter = node.FinalizeManually }, func(t *testing.T, r *clientRig) {
		r.env.BuildLevel = version.Newest - 1
		client := r.start()
		r.put(client, "k")
		require.NoError(t, r.Node(0).Admin().Finalize(t.Context()))
		time.Sleep(time.Second)
		err := client.Ready(r.within(5 * time.Second))
		require.ErrorIs(t, err, node.ErrRefused)
		require.ErrorContains(t, err, "upgrade that node")
	})
}

// crowd connects bare transports to n0 as clients, and returns them once one has been refused.
func (r *clientRig) crowd() (all []*transport.Transport) {
	for i := 0; ; i++ {
		require.LessOrEqual(r.t, i, 1024)
		addr := netip.MustParseAddrPort(fmt.Sprint("127.0.0.200:", 1000+i))
		conn, err := r.Network().Listen(addr.String())
		require.NoError(r.t, err)
		cfg := transport.Config{
			Conn: conn, Advertise: addr, Name: fmt.Sprint("c", i), Boot: 1,
			Cluster: r.cfg.Cluster, Secrets: [][]byte{[]byte(r.cfg.Secret)}, Logger: quiet(),
		}
		cfg.Client = true
		client, err := transport.New(cfg)
		require.NoError(r.t, err)
		r.t.Cleanup(func() { require.NoError(r.t, client.Close()) })
		stream, err := client.DialGossip(r.t.Context(), netip.MustParseAddrPort(firstMember), "")
		if err != nil {
			require.Error(r.t, client.ClientLimit(), "%v", err)
			return all
		}
		require.NoError(r.t, stream.Close())
		all = append(all, client)
		time.Sleep(5 * time.Millisecond) // a node takes 200 handshakes a second
	}
}

func TestAMemberJoinsBesideTheMostClientsAndAFurtherClientIsTold(t *testing.T) {
	if testsize.Pick(true, false) {
		t.Skip("1,024 clients take many seconds: set CLATTER_TESTS=long")
	}
	var log logtest.Buffer
	withMembers(t, 1, func(c *node.Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) }, func(t *testing.T, r *clientRig) {
		crowd := r.crowd()
		require.Len(t, crowd, 1024)
		late := r.start()
		_, err := late.KV("").Put(r.within(time.Second), "k", nil)
		require.ErrorIs(t, err, node.ErrRefused)
		require.ErrorContains(t, err, "has reached its limit of client connections")
		require.Equal(t, 1, log.Count("a client is refused"))

		r.cfg.ClientOnly, r.cfg.Name, r.cfg.Listen, r.cfg.Dir, r.cfg.Expect = false, "worker", "127.0.0.2:7946", "", 0
		r.cfg.NonVoter = true
		r.put(r.start(), "k")
		require.True(t, slices.ContainsFunc(slices.Collect(r.Node(0).Members()), func(m membership.Member) bool { return m.Name == "worker" }))
		require.NoError(t, crowd[0].Close())
		r.put(late, "k")
	})
}

func TestAClientRunsBesideItsWorkerWithTheSameConfiguration(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	_, cfgs := real(t, 1, func(_ int, c *node.Config) { c.Name, c.TCP = strings.Repeat("w", 63), node.TCPAccept })
	for _, mode := range []node.TCPMode{node.TCPAccept, node.TCPAlways} {
		cfg := cfgs[0]
		cfg.ClientOnly, cfg.TCP, cfg.Advertise, cfg.JoinComplete, cfg.Backups.Strict = true, mode, cfg.Listen, true, true
		client := startNode(t, cfg)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := openMail(t, client).Submit(ctx, "ada")
		require.NoError(t, err)
		report, err := client.Admin().Report(ctx)
		require.NoError(t, err)
		require.Equal(t, mode == node.TCPAlways, report.TCPConnections > 0)
		require.NoError(t, client.Leave(ctx))
	}
}

func TestAClientReachesDiscoveredSeedsOverIPv6(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	probe, err := net.ListenPacket("udp6", "[::1]:0")
	if err != nil {
		t.Skip("needs IPv6 on loopback")
	}
	require.NoError(t, probe.Close())
	cfg := node.Config{Listen: "[::1]:0", Secret: "a secret of the tests", Logger: quiet()}
	member := netip.MustParseAddrPort(startNode(t, cfg).Addr())
	cfg.ClientOnly, cfg.Discover = true, discoverFunc(func() []netip.AddrPort { return []netip.AddrPort{member} })
	require.NoError(t, readyWithin(startNode(t, cfg), 30*time.Second))
}

// BenchmarkSubmitOnce times a program that starts a node, submits one task and leaves.
func BenchmarkSubmitOnce(b *testing.B) {
	_, cfgs := real(b, 3, func(_ int, c *node.Config) { c.TCP = node.TCPAccept })
	run := func(cfg node.Config) time.Duration {
		cfg.Cluster, cfg.Secret, cfg.Join, cfg.Logger = cfgs[0].Cluster, cfgs[0].Secret, cfgs[0].Join, quiet()
		began := time.Now()
		require.NoError(b, node.Run(b.Context(), cfg, func(ctx context.Context, n *node.Node) error {
			_, err := openMail(b, n).Submit(ctx, "ada")
			return err
		}))
		return time.Since(began)
	}
	var udp, tcp, member []time.Duration
	for b.Loop() {
		udp = append(udp, run(node.Config{ClientOnly: true}))
		tcp = append(tcp, run(node.Config{ClientOnly: true, TCP: node.TCPAlways}))
		member = append(member, run(node.Config{NonVoter: true}))
	}
	median := func(all []time.Duration) float64 {
		slices.Sort(all)
		return all[len(all)/2].Seconds() * 1000
	}
	b.ReportMetric(median(udp), "client-ms")
	b.ReportMetric(median(tcp), "tcp-client-ms")
	b.ReportMetric(median(member), "non-voter-ms")
	b.ReportMetric(median(member)/median(udp), "non-voter/client")
}
