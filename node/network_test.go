package node_test

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/netns"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
)

// slowNetworkTest runs f in a network namespace, if -run or CLATTER_TESTS=long selects the test.
func slowNetworkTest(t *testing.T, f func(*testing.T)) {
	testsize.Large(t)
	if flag.Lookup("test.run").Value.String() == "" && os.Getenv("CLATTER_TESTS") != "long" {
		t.Skip("a slow test: select it with -run, or set CLATTER_TESTS=long")
	}
	t.Parallel()
	netns.Run(t, f)
}

// patientConn ignores the timeout that the machine's resolv.conf sets.
type patientConn struct{ net.Conn }

func (patientConn) SetDeadline(time.Time) error { return nil }

// resolveAllNames gives every name the addresses netns.Addr and ::1, after delay. Call it only under netns.Run.
func resolveAllNames(t *testing.T, delay time.Duration) {
	serve := func(c net.Conn) {
		defer func() { _ = c.Close() }()
		query := make([]byte, 512)
		if _, err := io.ReadAtLeast(c, query, 14); err != nil {
			return
		}
		m := query[:14+strings.IndexByte(string(query[14:]), 0)+5] // length, header and question
		kind, ip := m[len(m)-3], netip.IPv6Loopback()
		if kind == 1 {
			ip = netns.Addr
		}
		copy(m[4:], []byte{0x81, 0x80, 0, 1, 0, 1, 0, 0, 0, 0}) // a response with one record
		m = append(append(m, 0xc0, 12, 0, kind, 0, 1, 0, 0, 0, 5, 0, byte(ip.BitLen()/8)), ip.AsSlice()...)
		binary.BigEndian.PutUint16(m, uint16(len(m)-2))
		select {
		case <-time.After(delay):
			_, _ = c.Write(m)
		case <-t.Context().Done():
		}
	}
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go serve(server)
		return patientConn{client}, nil
	}}
}

func networkConfig(t *testing.T, port int, join string) node.Config {
	return node.Config{
		Name: fmt.Sprint("n", port), Dir: t.TempDir(), Listen: fmt.Sprint("0.0.0.0:", port), Advertise: fmt.Sprintf("%v:%d", netns.Addr, port),
		Join: []string{join}, Expect: 2, Secret: "a secret for the network tests..", Logger: quiet(),
	}
}

func requireFormsAndRestarts(t *testing.T, a, b node.Config) {
	for range 2 {
		first, second := startNode(t, a), startNode(t, b)
		require.NoError(t, readyWithin(first, time.Minute))
		require.NoError(t, readyWithin(second, time.Minute))
		require.NoError(t, second.Close())
		require.NoError(t, first.Close())
	}
}

func TestNetworkWithSlowNameServersFormsAndRestarts(t *testing.T) {
	slowNetworkTest(t, func(t *testing.T) {
		resolveAllNames(t, 5*time.Second)
		const join = "a.test:7001,b.test:7002"
		requireFormsAndRestarts(t, networkConfig(t, 7001, join), networkConfig(t, 7002, join))
	})
}

func TestNetworkWithUndialableAddressesInANameFormsAndRestarts(t *testing.T) {
	slowNetworkTest(t, func(t *testing.T) {
		resolveAllNames(t, 0)
		const join = "192.0.2.1:7001,192.0.2.1:7002"
		a, b := networkConfig(t, 7001, join), networkConfig(t, 7002, join)
		a.Advertise, b.Advertise = "a.test:7001", "b.test:7002"
		requireFormsAndRestarts(t, a, b)
	})
}

func TestNetworkFaultsAreNamedUntilTheyAreFixed(t *testing.T) {
	for name, c := range map[string]struct{ seed, fault, fix, want string }{
		"small MTU": {"192.0.2.1:7002", "link set lo mtu 1200", "link set lo mtu 1280", "message too long: raise the MTU"},
		"no route":  {"192.0.2.2:7002", "link set lo up", "address add 192.0.2.2 dev lo", "network is unreachable: check that it has a route"},
		"blackhole": {"192.0.2.2:7002", "route add blackhole 192.0.2.0/24", "address add 192.0.2.2 dev lo", "check that it has a route"},
	} {
		t.Run(name, func(t *testing.T) {
			slowNetworkTest(t, func(t *testing.T) {
				configureNetwork(t, "ip", strings.Fields(c.fault)...)
				join := "192.0.2.1:7001," + c.seed
				n := startNode(t, networkConfig(t, 7001, join))
				await := func(want string) (text string) {
					for began := time.Now(); !strings.Contains(text, want); text = fmt.Sprint(readyWithin(n, 100*time.Millisecond)) {
						require.Less(t, time.Since(began), time.Minute, text)
					}
					return text
				}
				require.NotContains(t, await(c.want), "blocked")
				configureNetwork(t, "ip", strings.Fields(c.fix)...)
				require.NotContains(t, await("no answer from"), c.want)
				peer := networkConfig(t, 7002, join)
				peer.Advertise = c.seed
				startNode(t, peer)
				require.NoError(t, readyWithin(n, time.Minute))
			})
		})
	}
}
