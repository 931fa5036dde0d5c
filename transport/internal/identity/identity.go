// Package identity turns a cluster secret into the TLS identities of its nodes.
//
// The secret and the name of the cluster give, by HKDF (RFC 5869), the key of an
// Ed25519 certificate authority that is the same on every node. With it a node
// signs a certificate for itself, which names the node in a URI:
//
//	clatter://<cluster>/node/<name>?boot=<boot>
//
// so whoever has the secret can be any node, and nobody else can be one.
//
// # Invariants
//
// A connection that passed [Identity.Server] or [Identity.Client] runs TLS 1.3 with a
// peer that holds an accepted secret of the same cluster. There is no resumption and
// no early data: every connection proves its identity anew.
//
// The dates of certificates are fixed and not compared with a clock: boards without
// one start in 1970, and who has the secret can sign any date.
//
// # Concurrency
//
// All methods may be called at once. [Identity.SetSecrets] applies to later handshakes.
//
// # Failure
//
// A stranger is refused with an error that Is [ErrRefused], before any signature is
// made for it if its server name is already wrong. The exception is an [Inquiry], which
// gets an answer and never a connection.
package identity

import (
	"context"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// ErrRefused is the answer to a certificate or server name that is not of this
// cluster, or not of the node that was dialed.
var ErrRefused = errors.New("identity refused")

// otherError is the answer of a client to a member of this cluster that is another one than it has
// dialed.
type otherError struct{ want, met string }

// Error names both.
func (e *otherError) Error() string {
	return fmt.Sprintf("dialed node %q, met %q: %v", e.want, e.met, ErrRefused)
}

// Unwrap is ErrRefused.
func (e *otherError) Unwrap() error { return ErrRefused }

// Met returns the name of the member that was met: what is refused here is no stranger.
func (e *otherError) Met() string { return e.met }

const scheme = "clatter"

// All certificates live from first to last; any moment between does for verifying.
var (
	first  = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	within = time.Date(2050, 1, 1, 0, 0, 0, 0, time.UTC)
	last   = time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)
)

// Node is who a certificate says its owner is. Those of a [PKI] say nothing of a boot: it is
// Unsaid, and the word of who has proved its name is taken for it.
type Node struct {
	Name string
	Boot uint64
}

// Unsaid is the boot in certificates without one.
const Unsaid = ^uint64(0)

// Identity is a node's own certificate and what it accepts from others.
type Identity struct {
	self    Node
	cluster string
	keys    atomic.Pointer[keyring]
	pki     *PKI // nil: the certificates are of the secret
}

// New makes the identity of one start of a node. The first secret signs, all are
// accepted. With a PKI they sign nothing.
func New(cluster string, self Node, secrets [][]byte, pki *PKI) (*Identity, error) {
	i := &Identity{self: self, cluster: cluster, pki: pki}
	if err := i.SetSecrets(secrets); err != nil {
		return nil, err
	}
	if pki != nil {
		pki.warnOfOverrides(pki.Config)
	} else if err := checkPolicy(i.keys.Load().leaf.Leaf); err != nil {
		return nil, fmt.Errorf("the secret yields Ed25519 certificates: %w: remove that setting, or set TLS to certificates that it allows", err)
	}
	return i, nil
}

// Derive gives n bytes that only holders of the secret know and that tell nothing
// about what is derived from it for another purpose or cluster.
func Derive(secret []byte, cluster, purpose string, n int) ([]byte, error) {
	return hkdf.Key(sha256.New, secret, []byte("clatter/1 "+cluster), purpose, n)
}

// authority signs the certificates of a cluster.
type authority struct {
	cert *x509.Certificate
	key  ed25519.PrivateKey
}

// newAuthority is a function of its arguments only: every node makes the same
// certificate, so that none has to be handed round.
func newAuthority(cluster string, secret []byte) (*authority, error) {
	seed, err := Derive(secret, cluster, "certificate authority", ed25519.SeedSize)
	if err != nil {
		return nil, err
	}
	// The authority's private key is in the memory of every node, as the secret is: there is
	// nothing that it could do which the secret cannot.
	key := ed25519.NewKeyFromSeed(seed)
	id := sha256.Sum256(key.Public().(ed25519.PublicKey))
	template := &x509.Certificate{
		SerialNumber:          big.NewInt(1),
		Subject:               pkix.Name{CommonName: "clatter " + hex.EncodeToString(id[:8])},
		NotBefore:             first,
		NotAfter:              last,
		IsCA:                  true,
		BasicConstraintsValid: true,
		// A node's certificate must never sign another one.
		MaxPathLenZero: true,
		KeyUsage:       x509.KeyUsageCertSign,
		SubjectKeyId:   id[:20],
		AuthorityKeyId: id[:20],
	}
	cert, err := sign(template, template, key.Public(), key)
	return &authority{cert, key}, err
}

// issue signs a certificate for a new key, which never leaves this process.
func (ca *authority) issue(cluster string, n Node) (tls.Certificate, error) {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	// RFC 5280 section 4.1.2.2: positive, at most 20 octets; random, since nobody counts.
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return tls.Certificate{}, err
	}
	template := &x509.Certificate{
		SerialNumber:   serial,
		Subject:        pkix.Name{CommonName: n.Name},
		NotBefore:      first,
		NotAfter:       last,
		KeyUsage:       x509.KeyUsageDigitalSignature,
		ExtKeyUsage:    []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
		URIs:           []*url.URL{uri(cluster, n)},
		AuthorityKeyId: ca.cert.SubjectKeyId,
	}
	leaf, err := sign(template, ca.cert, key.Public(), ca.key)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: key, Leaf: leaf}, nil
}

func sign(template, parent *x509.Certificate, pub any, key ed25519.PrivateKey) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, parent, pub, key)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

func uri(cluster string, n Node) *url.URL {
	return &url.URL{
		Scheme:   scheme,
		Host:     cluster,
		Path:     "/node/" + n.Name,
		RawQuery: "boot=" + strconv.FormatUint(n.Boot, 10),
	}
}

// Of reads the node out of a certificate, which must name exactly one node and that
// of this cluster. It does not verify who signed it.
func (i *Identity) Of(leaf *x509.Certificate) (Node, error) {
	if i.pki != nil {
		name, err := i.pki.name(leaf)
		return Node{name, Unsaid}, err
	}
	// Exactly one, or two rooms could read two different names out of one certificate.
	if len(leaf.URIs) != 1 || leaf.URIs[0].Scheme != scheme {
		return Node{}, fmt.Errorf("certificate names no node: %w", ErrRefused)
	}
	u := leaf.URIs[0]
	if u.Host != i.cluster {
		return Node{}, fmt.Errorf("certificate is of cluster %q, want %q: %w", u.Host, i.cluster, ErrRefused)
	}
	name, ok := strings.CutPrefix(u.Path, "/node/")
	boot, err := strconv.ParseUint(u.Query().Get("boot"), 10, 64)
	if !ok || name == "" || err != nil {
		return Node{}, fmt.Errorf("certificate names node %q badly: %w", u, ErrRefused)
	}
	return Node{name, boot}, nil
}

// Server is the TLS side that accepts members of the cluster. refused is told, on a
// goroutine of the handshake, of everybody else; it must not block.
func (i *Identity) Server(protocol string, refused func(error)) *tls.Config {
	config := i.server(i.userConfig(), protocol, refused)
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if answer, ok, err := i.answerInquiry(protocol, hello.ServerName); ok {
			return answer, err
		}
		user, err := i.accepting(hello)
		if err != nil {
			refused(err)
			return nil, err
		}
		// Made for each handshake, because the certificate changes with the first secret.
		return i.server(user, protocol, refused), nil
	}
	return config
}

// accepting returns the user's configuration for this client, or nil without a PKI.
func (i *Identity) accepting(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	// The server name is no secret once used, so it authenticates nobody. It keeps
	// the price of a stray client low: 0.19 ms instead of 0.79 ms of this node.
	if !slices.Contains(i.keys.Load().tags, hello.ServerName) {
		return nil, fmt.Errorf("server name is of another cluster or secret: %w", ErrRefused)
	}
	if i.pki == nil {
		return nil, nil
	}
	return i.pki.current(hello)
}

func (i *Identity) server(user *tls.Config, protocol string, refused func(error)) *tls.Config {
	config := i.side(user, protocol, netip.AddrPort{})
	// The chain is verified in VerifyConnection, because the standard way compares dates with
	// the clock.
	config.ClientAuth = tls.RequireAnyClientCert
	config.VerifyConnection = func(cs tls.ConnectionState) error {
		err := i.verify(user, cs, x509.ExtKeyUsageClientAuth, "")
		if err != nil {
			refused(err)
		}
		return err
	}
	return config
}

// Client is the TLS side that dials the node called want, or any member if want is "". It does not
// ask a PKI for its current authorities: [Identity.ClientFor] does.
func (i *Identity) Client(protocol, want string) *tls.Config {
	return i.client(i.userConfig(), protocol, want, netip.AddrPort{})
}

// ClientFor is the TLS side for one dial of remote, with what the PKI's GetConfigForClient returns at
// this moment. The error is that hook's.
func (i *Identity) ClientFor(ctx context.Context, protocol, want string, remote netip.AddrPort) (*tls.Config, error) {
	if i.pki == nil {
		return i.Client(protocol, want), nil
	}
	user, err := i.pki.dialing(ctx, remote)
	if err != nil {
		return nil, err
	}
	return i.client(user, protocol, want, remote), nil
}

func (i *Identity) client(user *tls.Config, protocol, want string, remote netip.AddrPort) *tls.Config {
	config := i.side(user, protocol, remote)
	config.ServerName = i.keys.Load().tags[0]
	config.InsecureSkipVerify = true // the tag is no host name: VerifyConnection checks the chain and the node
	config.VerifyConnection = func(cs tls.ConnectionState) error {
		if user != nil && user.ServerName != "" {
			cs.ServerName = user.ServerName // what a hook expects to verify
		}
		return i.verify(user, cs, x509.ExtKeyUsageServerAuth, want)
	}
	return config
}

// userConfig is nil without a PKI.
func (i *Identity) userConfig() *tls.Config {
	if i.pki == nil {
		return nil
	}
	return i.pki.Config
}

// side returns what both ends have in common.
func (i *Identity) side(user *tls.Config, protocol string, remote netip.AddrPort) *tls.Config {
	config := &tls.Config{Certificates: []tls.Certificate{i.keys.Load().leaf}}
	if user != nil {
		config = i.pki.side(user, remote)
	}
	config.MinVersion, config.NextProtos = tls.VersionTLS13, []string{protocol}
	config.SessionTicketsDisabled, config.ClientSessionCache = true, nil
	return config
}

// verify accepts members of the cluster, and of these only the one called want unless that is "".
// The user's hooks come last, and get the verified chains.
func (i *Identity) verify(user *tls.Config, cs tls.ConnectionState, usage x509.ExtKeyUsage, want string) (err error) {
	if len(cs.PeerCertificates) == 0 {
		return fmt.Errorf("no certificate: %w", ErrRefused)
	}
	leaf := cs.PeerCertificates[0]
	if user != nil {
		cs.VerifiedChains, err = verifyChain(user, cs.PeerCertificates, usage)
	} else {
		err = i.keys.Load().verify(leaf, usage)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrRefused, err)
	}
	n, err := i.Of(leaf)
	switch {
	case err != nil:
		return err
	case want != "" && n.Name != want:
		return &otherError{want, n.Name}
	case user == nil:
		return nil
	}
	return i.pki.runVerifiers(user, cs)
}
