package node_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/transport/memnet"
)

const balancer = "10.96.0.1:7946"

func hostAddr(host int) string { return fmt.Sprintf("10.0.0.%d:7946", host) }

// flow is the traffic from one socket to one address.
type flow struct {
	host    int
	ownPort bool // the socket is the one that the node listens on
	to      string
}

// natted is a simulated network that translates destinations once for each flow, as conntrack does.
type natted struct {
	t         *testing.T
	net       *memnet.Net
	translate func(flow) string
}

func withNAT(t *testing.T, translate func(flow) string, test func(*testing.T, *natted)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := &natted{t, memnet.New(1), translate}
		n.net.SetAll(memnet.Rule{Delay: time.Millisecond})
		test(t, n)
	})
}

type nattedConn struct {
	net.PacketConn
	translate func(to string) string
	flows     sync.Map
}

func (c *nattedConn) WriteTo(b []byte, to net.Addr) (int, error) {
	dest, _ := c.flows.LoadOrStore(to.String(), c.translate(to.String()))
	return c.PacketConn.WriteTo(b, net.UDPAddrFromAddrPort(netip.MustParseAddrPort(dest.(string))))
}

// start runs nodes with Expect 3 on the hosts.
func (n *natted) start(join string, hosts ...int) (nodes []*node.Node) {
	for _, host := range hosts {
		listen := func(addr string) (net.PacketConn, error) {
			conn, err := n.net.Listen(addr)
			return &nattedConn{PacketConn: conn, translate: func(to string) string { return n.translate(flow{host, addr == hostAddr(host), to}) }}, err
		}
		env := seam.Env{Listen: listen, NewConn: func() (net.PacketConn, error) { return listen(fmt.Sprintf("10.0.0.%d:0", host)) }}
		started, err := node.Start(seam.With(n.t.Context(), env), node.Config{
			Name: fmt.Sprint("n", host), Listen: hostAddr(host), Join: []string{join}, Expect: 3, InMemory: true, Secret: "a secret of the tests", Logger: quiet(),
		})
		require.NoError(n.t, err)
		n.t.Cleanup(func() {
			require.NoError(n.t, started.Close())
			if host == 1 {
				time.Sleep(time.Minute) // for memberlist's last probes
			}
		})
		nodes = append(nodes, started)
	}
	return nodes
}

func readyWithin(n *node.Node, d time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	return n.Ready(ctx)
}

// requireOneCluster checks that each node sees what the ones before it have written.
func requireOneCluster(t *testing.T, nodes []*node.Node) {
	t.Helper()
	for i, n := range nodes {
		require.NoError(t, readyWithin(n, time.Minute))
		count, err := n.Counter("nodes").Add(t.Context(), 1)
		require.NoError(t, err)
		require.EqualValues(t, i+1, count)
	}
}

// balanced translates only the balancer's address.
func balanced(backend func(flow) int) func(flow) string {
	return func(f flow) string {
		if f.to == balancer {
			return hostAddr(backend(f))
		}
		return f.to
	}
}

// forwardedPort leads 10.1.0.N to host N.
func forwardedPort(f flow) string {
	return strings.Replace(f.to, "10.1.0.", "10.0.0.", 1)
}

func TestNodesBehindABalancerFormOneCluster(t *testing.T) {
	testsize.Large(t)
	withNAT(t, balanced(func(f flow) int {
		switch {
		case f.host <= 3 && f.ownPort:
			return f.host // each of the first nodes meets only itself,
		case f.host <= 3:
			return 1 + rand.N(3)
		case f.ownPort:
			return 4 // and those of a surge meet only each other
		}
		return 1 + rand.N(6)
	}), func(t *testing.T, n *natted) {
		first := n.start(balancer, 1, 2, 3)
		require.NoError(t, readyWithin(first[0], time.Minute))
		requireOneCluster(t, append(first, n.start(balancer, 4, 5, 6)...))
	})
}

func TestNoClusterFormsBehindABalancerThatMayHideNodes(t *testing.T) {
	testsize.Large(t)
	for want, backend := range map[string]func(flow) int{
		"without session affinity": func(flow) int { return 1 },
		"bootstrap waits until":    func(flow) int { return 1 + rand.N(4) }, // host 4 is cut off
	} {
		t.Run(want, func(t *testing.T) {
			withNAT(t, balanced(backend), func(t *testing.T, n *natted) {
				require.ErrorContains(t, readyWithin(n.start(balancer, 1, 2, 3)[0], time.Minute), want)
			})
		})
	}
}

func TestSeedsMayListTwoAddressesOfEachHost(t *testing.T) {
	testsize.Large(t)
	withNAT(t, forwardedPort, func(t *testing.T, n *natted) {
		requireOneCluster(t, n.start("10.0.0.1:7946 10.0.0.2:7946 10.0.0.3:7946 10.1.0.1:7946 10.1.0.2:7946 10.1.0.3:7946", 1, 2, 3))
	})
}

func TestAMissingAdvertiseIsNamed(t *testing.T) {
	withNAT(t, func(f flow) string {
		switch to := netip.MustParseAddrPort(f.to); {
		case to.Addr().As4()[1] == 1:
			return forwardedPort(f)
		case to.Port() == 7946:
			return "10.9.9.9:1" // advertised addresses lead nowhere
		}
		return f.to
	}, func(t *testing.T, n *natted) {
		err := readyWithin(n.start("10.1.0.1:7946 10.1.0.2:7946", 1, 2)[0], 10*time.Second)
		require.ErrorContains(t, err, "n2 answers at 10.1.0.2:7946, but not at its advertised address 10.0.0.2:7946: set its Advertise")
	})
}
