package service_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/leaktest"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

func open(t testing.TB, n *node.Node) *service.Catalog { return openWith(t, n, service.Config{}) }

func openWith(t testing.TB, n *node.Node, cfg service.Config) *service.Catalog {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	c := service.Open(n, cfg)
	t.Cleanup(func() { _ = c.Close() }) // some tests end without a quorum
	return c
}

func register(t testing.TB, c *service.Catalog, addr string, checks ...service.Check) *service.Registration {
	t.Helper()
	return registerAs(t, c, service.Instance{Name: "orders", Addr: addr}, checks...)
}

func registerAs(t testing.TB, c *service.Catalog, in service.Instance, checks ...service.Check) *service.Registration {
	t.Helper()
	r, err := c.Register(t.Context(), in, checks...)
	require.NoError(t, err)
	return r
}

func addrsOf(list []service.Instance) (addrs []string) {
	for _, in := range list {
		addrs = append(addrs, in.Addr)
	}
	return addrs
}

func lookup(t *testing.T, c *service.Catalog, opts ...service.Option) []service.Instance {
	t.Helper()
	list, err := c.Lookup(t.Context(), "orders", opts...)
	require.NoError(t, err)
	return list
}

func nextRevision(t *testing.T, n *node.Node) kv.Rev {
	rev, err := n.KV("").Put(t.Context(), "probe", nil)
	require.NoError(t, err)
	return rev
}

func TestAnInstanceIsFoundDrainedAndRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, c := t.Context(), nodetest.New(t, 3, nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Zone = "z" }))
		own, other := open(t, c.Node(1)), open(t, c.Node(2))
		require.Empty(t, lookup(t, own))

		r := registerAs(t, own, service.Instance{Name: " Orders ", Addr: "[::]:80", Tags: []string{"V2", "v2", "eu"}, Meta: map[string]string{"k": "<v>"}})
		want := []service.Instance{{
			Name: "orders", Addr: "127.0.0.2:80", WANAddr: "127.0.0.2:80", Tags: []string{"v2", "eu"}, Meta: map[string]string{"k": "<v>"},
			Weight: 1, Node: "n1", Zone: "z", Healthy: true,
		}}
		require.Equal(t, want, lookup(t, own), "a catalogue sees its own write")
		require.Equal(t, want, lookup(t, other, service.Tag("V2"), service.Tag("eu")))
		require.Empty(t, lookup(t, other, service.Tag("v2"), service.Tag("us")))
		lookup(t, other)[0].Meta["k"] = "changed"
		require.Equal(t, want, lookup(t, other))
		names, err := other.Names(ctx)
		require.NoError(t, err)
		require.Equal(t, []string{"orders"}, names)

		_, err = own.Register(ctx, service.Instance{Name: "orders", Addr: ":80"})
		require.ErrorIs(t, err, service.ErrRegistered)

		_, _, err = own.Pick(ctx, "orders", service.Tag(" "))
		require.ErrorIs(t, err, consensus.ErrInvalid, "an empty tag must not select every instance")
		require.ErrorIs(t, r.Drain(ctx, ""), consensus.ErrInvalid)
		require.ErrorIs(t, own.Drain(ctx, "orders", "127.0.0.2:80", ""), consensus.ErrInvalid)

		require.NoError(t, r.Drain(ctx, "deploy\n"))
		require.Empty(t, lookup(t, own))
		require.Equal(t, `draining: deploy\n`, lookup(t, own, service.Unhealthy())[0].Reason)
		require.NoError(t, r.Undrain(ctx))
		require.Equal(t, want, lookup(t, own))

		require.NoError(t, r.Close(ctx))
		require.NoError(t, r.Close(ctx))
		require.Empty(t, lookup(t, own, service.Unhealthy()))
		require.ErrorIs(t, r.Drain(ctx, "late"), consensus.ErrClosed)

		register(t, own, ":80")
		require.NoError(t, own.Close())
		time.Sleep(20 * time.Millisecond)
		require.Empty(t, lookup(t, other, service.Unhealthy()))
		_, err = own.Lookup(ctx, "orders")
		require.ErrorIs(t, err, consensus.ErrClosed)
	})
}

func TestBadInputNamesItsCauseAndRegistersNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, n := t.Context(), nodetest.Single(t)
		c := open(t, n)
		refused := func(want string, in service.Instance, checks ...service.Check) {
			t.Helper()
			_, err := c.Register(ctx, in, checks...)
			require.ErrorIs(t, err, consensus.ErrInvalid)
			require.ErrorContains(t, err, want)
		}
		for _, name := range []string{"", "a.b", "a/b", "-a", "a_b", "é", strings.Repeat("a", 64)} {
			refused("service name", service.Instance{Name: name, Addr: "a:1"})
			_, err := c.Lookup(ctx, name)
			require.ErrorIs(t, err, consensus.ErrInvalid)
		}
		for addr, want := range map[string]string{
			"": "host:port", "a": "host:port", "::1:80": "brackets", "http://a:80": "scheme", "a:0": "port", "a:http": "port", "a:65536": "port",
			"a b:80": "DNS name", "10.0.0.256:80": "DNS name", "[fe80::1%eth0]:80": "zone",
		} {
			refused(want, service.Instance{Name: "a", Addr: addr})
		}
		refused("Weight", service.Instance{Name: "a", Addr: "a:1", Weight: -1})
		refused("tag", service.Instance{Name: "a", Addr: "a:1", Tags: []string{"\x1b[0m"}})
		refused("more than 16 tags", service.Instance{Name: "a", Addr: "a:1", Tags: strings.Split("abcdefghijklmnopq", "")})
		refused("UTF-8", service.Instance{Name: "a", Addr: "a:1", Meta: map[string]string{"k": "\xff"}})
		refused("shorten Meta", service.Instance{Name: "a", Addr: "a:1", Meta: map[string]string{"k": strings.Repeat("x", 3600)}})

		good, pass := service.Instance{Name: "a", Addr: "a:1"}, func(context.Context) error { return nil }
		noTTL, _ := service.TTL(0)
		refused("Probe is nil", good, service.Check{})
		refused("Every is 5ns", good, service.Check{Probe: pass, Every: 5})
		refused("negative", good, service.Check{Probe: pass, Fall: -1})
		refused("http://host:port/path", good, service.HTTP("localhost:80/healthz"))
		refused("TCP check", good, service.TCP("localhost"))
		refused("TTL check", good, noTTL)
		refused("9 checks", good, make([]service.Check, 9)...)

		for _, bad := range []*service.Catalog{open(t, nil), openWith(t, n, service.Config{TTL: -1}), openWith(t, n, service.Config{TTL: time.Millisecond})} {
			_, err := bad.Register(ctx, good)
			require.ErrorIs(t, err, consensus.ErrInvalid)
		}
		names, err := c.Names(ctx)
		require.NoError(t, err)
		require.Empty(t, names)
	})
}

func TestMalformedRecordsAreIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logtest.Buffer
		n := nodetest.Single(t)
		c := openWith(t, n, service.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		register(t, c, "a:1")
		for key, value := range map[string]string{
			"orders/x/b:1": "{", "orders/x/c:1": `{"name":"orders","node":"x","addr":"d:1","healthy":true}`, "no-slash": "",
			"orders/x/e:1": `{"name":"orders","node":"x","addr":"e:1","healthy":true,"weight":-5}`,
		} {
			_, err := n.KV(service.Prefix).Put(t.Context(), key, []byte(value))
			require.NoError(t, err)
		}
		require.Equal(t, []string{"a:1"}, addrsOf(lookup(t, c, service.Unhealthy())))
		require.Equal(t, 1, log.Count("malformed service record"))
		names, err := c.Names(t.Context())
		require.NoError(t, err)
		require.Equal(t, []string{"orders"}, names)
	})
}

func TestSteadyInstancesWriteNothingAndADeletedRecordReturns(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		c := open(t, n)
		commands := func() (count uint64) { // other than renewals of the session
			for _, call := range n.Activity().Calls {
				if call.Op != "renew" && !strings.Contains(call.Op, "read") {
					count += call.Took.Count()
				}
			}
			return count
		}
		for i := range 1000 {
			register(t, c, fmt.Sprint("a:", i+1), service.Check{Every: 20 * time.Second, Probe: func(context.Context) error { return nil }})
		}
		before := nextRevision(t, n)
		time.Sleep(10 * time.Second) // the idle session acknowledges its last answer
		sent := commands()
		require.Greater(t, sent, uint64(1000))
		time.Sleep(70 * time.Second)
		require.Equal(t, sent, commands())
		require.Equal(t, before+1, nextRevision(t, n))

		_, err := n.KV(service.Prefix).Delete(t.Context(), "orders/n0/a:7")
		require.NoError(t, err)
		require.Len(t, lookup(t, c), 999)
		time.Sleep(61 * time.Second)
		require.Len(t, lookup(t, c), 1000)
	})
}

func TestAFullStoreRefusesNewInstancesButTakesVerdicts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, n := t.Context(), nodetest.Single(t)
		c := open(t, n)
		r := register(t, c, "a:1")
		require.NoError(t, n.Admin().SetLimit(ctx, node.LimitKeys, 1))
		_, err := c.Register(ctx, service.Instance{Name: "orders", Addr: "b:1"})
		require.ErrorIs(t, err, consensus.ErrOverloaded)
		require.NoError(t, r.Drain(ctx, "deploy"))
		require.NoError(t, n.Admin().SetLimit(ctx, node.LimitKeys, 100))
		time.Sleep(5 * time.Second)
		require.Equal(t, []string{"a:1"}, addrsOf(lookup(t, c, service.Unhealthy())))
	})
}

func TestAWatcherSkipsToTheNewestListAndOutlivesIdleTime(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		c := open(t, n)
		var sizes []int
		for list, err := range c.Watch(t.Context(), "orders") {
			if err != nil {
				require.True(t, errors.Is(err, consensus.ErrClosed), err)
				break
			}
			switch sizes = append(sizes, len(list)); len(list) {
			case 0:
				register(t, c, "a:1")
				register(t, c, "a:2")
			case 2:
				time.Sleep(21 * time.Minute) // the table is dropped while the reader is away
				register(t, c, "a:3")
			case 3:
				require.NoError(t, n.Close())
			}
		}
		require.Equal(t, []int{0, 2, 3}, sizes)
	})
}
