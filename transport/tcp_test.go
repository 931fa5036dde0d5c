package transport

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/transport/internal/tunnel"
)

// tcpConfig is that of a node that accepts TCP on the port of its UDP socket.
func tcpConfig(t *testing.T, name string, dial bool) Config {
	for {
		cfg := config(loopback(t), name, 1)
		if listener, err := net.Listen("tcp", cfg.Advertise.String()); err == nil {
			cfg.TCP = TCP{Listener: listener, Dial: dial}
			return cfg
		}
		require.NoError(t, cfg.Conn.Close())
	}
}

func awaitTunnels(t *testing.T, n *Transport, open int) {
	t.Helper()
	require.Eventually(t, func() bool { return n.TCPStats().Open == open }, time.Minute, 5*time.Millisecond)
}

func TestStreamsAndGossipRunOverTCP(t *testing.T) {
	t.Parallel()
	book, ca := &pages{}, newTestCA(t, "ca")
	cfgA, cfgB := tcpConfig(t, "a", true), tcpConfig(t, "b", false)
	cfgA.TLS, cfgB.TLS = ca.config(t, "a"), ca.config(t, "b")
	a, b := start(t, cfgA, book), start(t, cfgB, book)
	b.Handle(ClassCommand, echo)
	text := strings.Repeat("x", 1<<20)
	got, err := ask(t.Context(), a, "b", text)
	require.NoError(t, err)
	require.True(t, got == text)
	require.NoError(t, a.WritePacket([]byte("ping"), b.Self().Addr, "b#1"))
	require.Equal(t, "ping", string((<-b.Packets()).Data))
	awaitTunnels(t, b, 2)
	for _, n := range []*Transport{a, b} {
		found, err := a.Locate(t.Context(), n.Self().Addr)
		require.NoError(t, err)
		require.Equal(t, n.Self(), found)
	}

	conn := a.current("b", ctl).conn
	require.NoError(t, b.Close())
	<-conn.Context().Done()
	awaitTunnels(t, a, 0)
}

func TestANodeRelaysOnlyToMembers(t *testing.T) {
	for _, dial := range []bool{false, true} {
		t.Run(fmt.Sprint("onward over TCP=", dial), func(t *testing.T) {
			t.Parallel()
			members, believed := &pages{}, &pages{}
			relay, member := start(t, tcpConfig(t, "relay", dial), members), start(t, tcpConfig(t, "member", dial), members)
			member.Answer("who", func(_ context.Context, from Peer, _ []byte) ([]byte, error) { return []byte(from.Name), nil })
			outsider := start(t, tcpConfig(t, "outsider", dial), believed)
			believed.set(Peer{Name: "member", Boot: 1, Addr: outsider.Self().Addr}) // the caller's addresses do not count
			cfg := config(loopback(t), "cli", 1)
			cfg.TCP = TCP{Dial: true, Relayed: true}
			cli := start(t, cfg, believed)
			_, err := cli.DialGossip(t.Context(), relay.Self().Addr, "")
			require.NoError(t, err)

			caller, err := cli.Call(t.Context(), "member", "who", nil)
			require.NoError(t, err)
			require.Equal(t, "cli", string(caller))
			require.ErrorContains(t, cli.Probe(t.Context(), "outsider"), `relay cannot relay to "outsider": it is not a member`)
			require.NoError(t, cli.Close())
			awaitTunnels(t, relay, 0)
		})
	}
}

func TestANodeRelaysOnlyForAuthenticatedCallers(t *testing.T) {
	t.Parallel()
	ca := newTestCA(t, "ca")
	for want, spoil := range map[string]func(*Config){
		"has a different secret":   func(c *Config) { c.Secrets = [][]byte{secretB} },
		"certificates or settings": func(c *Config) { c.TLS = newTestCA(t, "other").config(t, "cli", ca) },
	} {
		book, relayCfg, cfg := &pages{}, tcpConfig(t, "relay", false), tcpConfig(t, "cli", true)
		relayCfg.TLS, cfg.TLS = ca.config(t, "relay"), ca.config(t, "cli")
		spoil(&cfg)
		relay, cli := start(t, relayCfg, book), start(t, cfg, book)
		_, err := cli.openTunnel(t.Context(), relay.Self().Addr, tunnel.RequestQUIC, "cli")
		require.ErrorIs(t, err, ErrIdentity)
		require.Eventually(t, func() bool { return relay.TCPStats() == TCPStats{Refused: 1} }, time.Minute, time.Millisecond)
		require.Contains(t, cli.ExplainRefusal(t.Context(), relay.Self().Addr), want)
	}
}

func TestIdleStrangersDoNotKeepMembersOut(t *testing.T) {
	t.Parallel()
	book := &pages{}
	a, b := start(t, tcpConfig(t, "a", true), book), start(t, tcpConfig(t, "b", true), book)
	var strangers []net.Conn
	for range tunnel.MaxPending + 1 {
		c, err := net.Dial("tcp", b.Self().Addr.String())
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close() })
		strangers = append(strangers, c)
	}
	_, err := strangers[0].Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
	require.NoError(t, a.Probe(t.Context(), "b"))
	require.Zero(t, b.TCPStats().Refused, "a health check is no refusal")
}

func TestALargeTransferFollowsAForwardedPort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, a, _, book := memPair(t)
		conn, err := network.Listen("10.0.0.3:7000")
		require.NoError(t, err)
		cfg := config(conn, "c", 1)
		cfg.Advertise = netip.MustParseAddrPort("172.17.0.2:7000")
		start(t, cfg, book)
		_, err = a.DialGossip(t.Context(), addrPort(conn.LocalAddr()), "")
		require.NoError(t, err)
		_, err = a.Open(t.Context(), "c", ClassBulk)
		require.NoError(t, err)
	})
}

func TestADialPassesSilentRelaysAndRemembersTheOneThatWorks(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	book := &pages{}
	relay := start(t, tcpConfig(t, "relay", false), book)
	start(t, tcpConfig(t, "member", false), book)
	cfg := config(loopback(t), "cli", 1)
	cfg.TCP = TCP{Dial: true, Relayed: true}
	cli := start(t, cfg, book)
	cli.tcp.rankRelay(relay.Self().Addr, true)
	for range 2 {
		silent, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, silent.Close()) })
		cli.tcp.rankRelay(netip.MustParseAddrPort(silent.Addr().String()), true)
	}
	require.NoError(t, cli.Probe(t.Context(), "member"))
	require.Equal(t, relay.Self().Addr, cli.tcp.knownRelays()[0])
}

// deadFirstBackend never answers its first connection.
type deadFirstBackend struct {
	net.Listener
	t    *testing.T
	once sync.Once
}

func (l *deadFirstBackend) Accept() (net.Conn, error) {
	l.once.Do(func() {
		if c, err := l.Listener.Accept(); err == nil {
			l.t.Cleanup(func() { _ = c.Close() })
		}
	})
	return l.Listener.Accept()
}

func TestADialPassesTheDeadBackendOfABalancer(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	balanced, cfg := tcpConfig(t, "relay", false), config(loopback(t), "cli", 1)
	balanced.TCP.Listener = &deadFirstBackend{Listener: balanced.TCP.Listener, t: t}
	cfg.TCP = TCP{Dial: true, Relayed: true}
	relay := start(t, balanced, &pages{})
	_, err := start(t, cfg, &pages{}).DialGossip(t.Context(), relay.Self().Addr, "")
	require.NoError(t, err)
}

func TestTheSeedThatAnswersFirstStaysTheFirstRelay(t *testing.T) {
	t.Parallel()
	near, far := start(t, tcpConfig(t, "near", false), &pages{}), start(t, tcpConfig(t, "far", false), &pages{})
	cfg := config(loopback(t), "cli", 1)
	cfg.TCP = TCP{Dial: true, Relayed: true}
	cli := start(t, cfg, &pages{})
	seeds := []netip.AddrPort{near.Self().Addr, far.Self().Addr}
	for _, seed := range seeds {
		_, err := cli.DialGossip(t.Context(), seed, "")
		require.NoError(t, err)
	}
	require.Equal(t, seeds, cli.tcp.knownRelays())
}
