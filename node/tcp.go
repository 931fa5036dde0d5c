package node

import (
	"fmt"
	"net"
	"strconv"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/node/internal/hostaddr"
	"github.com/clatter-go/clatter/node/internal/setting"
	"github.com/clatter-go/clatter/transport"
)

// TCPMode says what a node uses TCP for. Encryption, identities and permissions are those of UDP.
type TCPMode uint8

const (
	// TCPOff opens no TCP port.
	TCPOff TCPMode = iota
	// TCPAccept also listens on TCP at Listen, and relays between authenticated callers and members, so
	// that clients and the command line work through one tunnel. The node reaches its peers over UDP.
	TCPAccept
	// TCPAlways is TCPAccept, and the node reaches its peers over TCP, so none of them may have TCPOff.
	TCPAlways
)

// String returns "off", "accept" or "always".
func (m TCPMode) String() string {
	if m > TCPAlways {
		return fmt.Sprintf("TCPMode(%d)", uint8(m))
	}
	return [...]string{"off", "accept", "always"}[m]
}

// MarshalText returns the result of String.
func (m TCPMode) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText reads what String returns, in any case.
func (m *TCPMode) UnmarshalText(text []byte) (err error) {
	*m, err = setting.OneOf(string(text), TCPOff, TCPAccept, TCPAlways)
	return err
}

// portTries is how many free UDP ports are tried until one is free for TCP too.
const portTries = 16

// listen opens the node's sockets. A simulated network has no TCP.
func (c *Config) listen(env seam.Env) (net.PacketConn, transport.TCP, error) {
	host, port, _ := address.HostPort(c.Listen) // checked before
	for try := 1; ; try++ {
		conn, err := env.Listen(c.Listen)
		if _, isUDP := conn.(*net.UDPConn); err != nil || !isUDP || c.TCP == TCPOff {
			return conn, transport.TCP{}, err
		}
		tcp := transport.TCP{Dial: c.TCP == TCPAlways, Relayed: c.ClientOnly}
		if tcp.Relayed {
			return conn, tcp, nil
		}
		local := conn.LocalAddr().(*net.UDPAddr)
		if !hostaddr.Wildcard(host) {
			host = local.AddrPort().Addr().Unmap().String() // a name may have several addresses
		}
		if tcp.Listener, err = net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(local.Port))); err == nil {
			return conn, tcp, nil
		}
		_ = conn.Close()
		if port != 0 || try == portTries {
			return nil, transport.TCP{}, err
		}
	}
}

// newConn returns the value of transport.Config.NewConn for the node's socket.
func newConn(env seam.Env, conn net.PacketConn) func() (net.PacketConn, error) {
	udp, ok := conn.(*net.UDPConn)
	if !ok {
		return env.NewConn
	}
	local := *udp.LocalAddr().(*net.UDPAddr)
	local.Port = 0
	return func() (net.PacketConn, error) { return net.ListenPacket("udp", local.String()) }
}
