package transport

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strings"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/transport/internal/identity"
)

const (
	// minSecret is the shortest cluster secret that is accepted, in bytes. A node
	// shows its certificate to strangers, so a short secret could be guessed at leisure.
	minSecret = 16
	// maxMessage is the largest body of a call or of its answer, in bytes.
	maxMessage = 4 << 20
	// MaxPacket is the largest gossip packet, in bytes. With the seal and the headers
	// of IPv6 and UDP it fits the 1280 bytes that every IPv6 path carries; larger
	// ones may be refused by the network, since the socket forbids fragments.
	MaxPacket = 1187
)

// Config is what a [Transport] is made of.
type Config struct {
	// Conn is the one socket: a *net.UDPConn or an in-memory connection whose
	// addresses are *net.UDPAddr. The Transport owns it from New on, also if New fails.
	Conn net.PacketConn
	// NewConn opens a socket like Conn on a free port, for [Transport.Locate]. Nil makes that use Conn.
	NewConn func() (net.PacketConn, error)
	// TCP carries the same datagrams over TCP.
	TCP TCP
	// Advertise is what peers dial. It must be a concrete address and port.
	Advertise netip.AddrPort
	// Name is the name of this node, unique in the cluster:
	// [A-Za-z0-9][A-Za-z0-9._-]*, at most 63 bytes.
	Name string
	// Boot grows with every start of the node that has this Name. Peers refuse a
	// smaller one than they have seen and drop the connections of smaller ones.
	Boot uint64
	// Cluster is the name of the cluster, of the same form as Name, with something between and
	// after its dots.
	Cluster string
	// Secrets are the cluster secrets, at least one, each at least 16 bytes.
	// The first signs and seals, all are accepted. A secret is changed in three
	// rounds: every node {old, new}, every node {new, old}, every node {new}.
	// [Transport.SetSecrets] changes them without a restart.
	Secrets [][]byte
	// TLS has certificates of the user's own authority, for connections; nil makes them from
	// the first secret. It needs RootCAs, and a certificate that is of Name by PeerName.
	//
	// A node uses it both as client and as server. Its fields work as in crypto/tls with TLS 1.3,
	// and New refuses values with which no two nodes could connect. In particular:
	//
	//   - VerifyPeerCertificate and VerifyConnection get the verified chains on both sides.
	//   - GetConfigForClient is also called before each dial, with an empty ServerName. Unlike in
	//     crypto/tls, its result changes only the fields that it sets, and its verification hooks and
	//     ServerName are checked in addition to those of TLS. Its RootCAs also replace ClientCAs that
	//     equal the RootCAs of TLS. For a dial, GetClientCertificate of TLS takes precedence over its
	//     certificate.
	//   - Without Certificates, either of GetCertificate and GetClientCertificate serves both sides.
	//   - ServerName, if set, must be in the certificate of every node. It is not sent: the server
	//     name on the wire identifies the cluster.
	//   - A hook that panics fails its handshake.
	//
	// Four rules take precedence, and New logs a warning for a field that they override: chains are
	// always verified (InsecureSkipVerify skips only ServerName), clients always need a certificate
	// (ClientAuth), the protocol is the cluster's own (NextProtos), and sessions are never resumed.
	TLS *tls.Config
	// PeerName returns the name of the node that a certificate is of. Default, with TLS:
	// the last part of its one URI, which is spiffe://.../node/<name>.
	PeerName func(*x509.Certificate) (string, error)
	// Gate decides which calls and streams pass; nil lets all pass.
	Gate Gate
	// Enforces tells peers that this node enforces permissions for the cluster; see [Transport.Enforcer].
	Enforces bool
	// Logger receives what no caller is told; default slog.Default().
	Logger *slog.Logger

	// Client makes a node that only dials. Its peers count its connections and streams apart from those
	// of other nodes.
	Client bool
}

// Peer is another node as its certificate and its Hello name it.
type Peer struct {
	Name string
	Boot uint64
	Addr netip.AddrPort // its Advertise
}

// AddressBook knows where peers are. Lookup is asked before every dial and must not
// block; boot is the highest one known, 0 for unknown.
type AddressBook interface {
	Lookup(name string) (addr netip.AddrPort, boot uint64, ok bool)
}

// PeerEvent tells that a peer became reachable or ceased to be. For one peer, up and
// down alternate. Cause says why it went down; nil means that the connection was
// closed because nobody used it.
type PeerEvent struct {
	Peer  Peer
	Up    bool
	Cause error
}

// check finds all that is wrong with the configuration, not only the first.
func (c *Config) check() error {
	var errs []error
	if c.Conn == nil {
		errs = append(errs, errors.New("Conn is missing"))
	}
	// Peers dial what is written here, from other machines: 0.0.0.0 or port 0 would send every
	// one of them to itself.
	if !c.Advertise.IsValid() || c.Advertise.Port() == 0 || c.Advertise.Addr().IsUnspecified() {
		errs = append(errs, fmt.Errorf("Advertise %v: want the address and port that peers dial", c.Advertise))
	}
	// Names end up in the URI of a certificate and in memberlist's name#boot: the form keeps
	// both unambiguous.
	for field, name := range map[string]string{"Name": c.Name, "Cluster": c.Cluster} {
		if !address.NameForm.MatchString(name) {
			errs = append(errs, fmt.Errorf("%s %q: want %v", field, name, address.NameForm))
		}
	}
	// It is the host in that URI, and crypto/x509 reads none with an empty part.
	if strings.Contains(c.Cluster+".", "..") {
		errs = append(errs, fmt.Errorf("Cluster %q: want something after each dot", c.Cluster))
	}
	errs = append(errs, checkSecrets(c.Secrets), c.checkTLS())
	return errors.Join(errs...)
}

func checkSecrets(secrets [][]byte) error {
	var errs []error
	// The shortest secret is a matter of safety, not of taste: a stranger who has seen one
	// handshake can try secrets against the certificate without asking us again.
	if len(secrets) == 0 {
		errs = append(errs, errors.New("Secrets is empty: want at least one"))
	}
	for i, s := range secrets {
		if len(s) < minSecret {
			errs = append(errs, fmt.Errorf("Secrets[%d] has %d bytes: want at least %d", i, len(s), minSecret))
		}
	}
	return errors.Join(errs...)
}

// pki is the user's own authority, or nil.
func (c *Config) pki() *identity.PKI {
	if c.TLS == nil {
		return nil
	}
	if c.PeerName == nil {
		c.PeerName = identity.SPIFFE
	}
	return &identity.PKI{Config: c.TLS, Name: c.PeerName, Addr: c.Advertise, Protocol: protocol, Logger: c.Logger}
}

// checkTLS finds out here what the peers would otherwise only say by refusing every connection.
func (c *Config) checkTLS() error {
	name, err := c.Certified()
	if err != nil {
		return fmt.Errorf("TLS: %w", err)
	}
	if c.TLS != nil && name != c.Name {
		return fmt.Errorf("TLS: the certificate is of node %q, and Name is %q", name, c.Name)
	}
	return nil
}

// Certified returns the name in the certificate of this node, or "" without TLS. It returns an
// error if nodes could not connect with TLS as it is set.
func (c *Config) Certified() (string, error) {
	if c.TLS == nil {
		return "", nil
	}
	return c.pki().Own()
}
