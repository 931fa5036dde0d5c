package node_test

import (
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/transport/memnet"
)

const balancerAddr = "127.0.0.200:7946"

// balancedConn sends what is addressed to the balancer to one backend, as a balancer does for each source port.
type balancedConn struct {
	net.PacketConn
	backend net.Addr
}

func (c balancedConn) WriteTo(p []byte, to net.Addr) (int, error) {
	if to.String() == balancerAddr {
		to = c.backend
	}
	return c.PacketConn.WriteTo(p, to)
}

// balance gives the client's ports to the backends in turn, and returns the number of ports.
func (r *clientRig) balance(backends ...string) *atomic.Int32 {
	ports := new(atomic.Int32)
	r.env.Listen = func(addr string) (net.PacketConn, error) {
		conn, err := r.Network().Listen(addr)
		backend := backends[int(ports.Add(1)-1)%len(backends)]
		return balancedConn{conn, net.UDPAddrFromAddrPort(netip.MustParseAddrPort(backend))}, err
	}
	r.env.NewConn = func() (net.PacketConn, error) { return r.env.Listen("127.0.0.100:0") }
	return ports
}

// cutOff starts nodes at addrs that cannot reach the members.
func (r *clientRig) cutOff(addrs ...string) {
	for _, addr := range addrs {
		lonely := *r
		lonely.cfg.ClientOnly, lonely.cfg.Name, lonely.cfg.Dir, lonely.cfg.Listen, lonely.cfg.Expect = false, "", "", addr, 0
		lonely.cfg.Join = []string{firstMember}
		r.Network().OneWay(addr, firstMember)
		lonely.start()
	}
}

func TestAClientFindsAHealthyClusterWithinFiveSeconds(t *testing.T) {
	const a, b, c = "127.0.0.51:7946", "127.0.0.52:7946", "127.0.0.53:7946"
	for name, seeds := range map[string]func(*clientRig) []string{
		"dead backends": func(r *clientRig) []string {
			r.balance(a, b, c, firstMember)
			return []string{balancerAddr}
		},
		"backends without a leader": func(r *clientRig) []string {
			r.cutOff(a, b)
			r.balance(a, b, firstMember)
			return []string{balancerAddr}
		},
		"nearer seeds without a leader": func(r *clientRig) []string {
			r.cutOff(a, b, c)
			r.Network().Set(firstMember, clientAddr, memnet.Rule{Delay: 20 * time.Millisecond})
			return []string{a, b, c, firstMember}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withMembers(t, 1, nil, func(t *testing.T, r *clientRig) {
				r.cfg.Join = seeds(r)
				began := time.Now()
				r.put(r.start(), "k")
				require.Less(t, time.Since(began), 5*time.Second, "in fake time")
			})
		})
	}
}

func TestAClientDialsFromFewNewPortsDuringAnOutage(t *testing.T) {
	testsize.LargeRaced(t)
	for name, tc := range map[string]struct {
		seed    string
		crashed []int
		most    int32
	}{
		"a member as the seed":       {firstMember, []int{0, 1, 2}, 0},
		"a balancer":                 {balancerAddr, []int{0, 1, 2}, 30},
		"a balancer with a survivor": {balancerAddr, []int{1, 2}, 5},
	} {
		t.Run(name, func(t *testing.T) {
			withMembers(t, 3, nil, func(t *testing.T, r *clientRig) {
				ports := r.balance(firstMember)
				r.cfg.Join = []string{tc.seed}
				n := r.start()
				r.put(n, "k")
				time.Sleep(2 * time.Second) // until gossip names the leader
				r.Crash(tc.crashed...)
				time.Sleep(time.Minute)
				require.LessOrEqual(t, ports.Load()-1, tc.most)
				r.Restart(tc.crashed...)
				require.NoError(t, n.Ready(r.within(5*time.Second)))
			})
		})
	}
}
