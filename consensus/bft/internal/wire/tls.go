package wire

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"time"
)

const alpn = "clatter-bft/1"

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
