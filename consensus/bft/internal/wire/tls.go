package wire

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"net"
	"strconv"
	"strings"
	"time"
)

const (
	alpn = "clatter-bft/1"
	// versionProto precedes a client's charter version in its list of protocols. The handshake
	// authenticates the list, and a replica sees it before it decides on the key.
	versionProto = "clatter-charter/"

	badCertificate tls.AlertError = 42
)

// OfferVersion makes a client's settings name the version of its charter.
func OfferVersion(config *tls.Config, version uint64) {
	config.NextProtos = append(config.NextProtos, versionProto+strconv.FormatUint(version, 10))
}

// OfferedVersion returns the version of a client's charter, or 0.
func OfferedVersion(hello *tls.ClientHelloInfo) uint64 {
	for _, proto := range hello.SupportedProtos {
		if number, ok := strings.CutPrefix(proto, versionProto); ok {
			version, _ := strconv.ParseUint(number, 10, 64) // a false one harms only the client
			return version
		}
	}
	return 0
}

// KeyRefused reports whether a read after the handshake failed because the peer did not admit the
// key. The alert is authenticated, and damage in transit causes other alerts.
func KeyRefused(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error" && op.Err.Error() == badCertificate.Error() // the alert's type is not exported
}

// TLS returns the settings of either end. The certificate only carries the key: no name, date or
// issuer is checked. admit decides on the peer's key, and the handshake proves that the peer has it.
func TLS(key ed25519.PrivateKey, admit func(Key) error) (*tls.Config, error) {
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("make a TLS certificate: %w", err)
	}
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		NextProtos:             []string{alpn},
		ClientAuth:             tls.RequireAnyClientCert,
		InsecureSkipVerify:     true, // VerifyConnection pins the key instead
		SessionTicketsDisabled: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			if s.NegotiatedProtocol != alpn {
				return errors.New("the peer does not speak " + alpn)
			}
			return admit(Peer(s))
		},
	}, nil
}

// Peer returns the key of the other end, or the zero Key if it has no Ed25519 key.
func Peer(s tls.ConnectionState) Key {
	if len(s.PeerCertificates) == 0 {
		return Key{}
	}
	key, _ := s.PeerCertificates[0].PublicKey.(ed25519.PublicKey)
	return KeyOf(key)
}
