package main

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4"
	dragonclient "github.com/lni/dragonboat/v4/client"
)

// completeWrites is the row of 256 writers, in which dragonboat has what clatter always has: TLS, snapshots and sessions.
func completeWrites(ctx context.Context, b *bench) error {
	d, err := b.open(ctx, layout{Complete: true})
	if err != nil {
		return err
	}
	return rate(loadWrites, 256, members)(ctx, b, d)
}

// dragonboatSessions has the sessions that are not in use. Each allows one proposal at a time.
type dragonboatSessions struct {
	mu   sync.Mutex
	idle []*dragonclient.Session
}

// take returns an idle session, or registers one. That happens only in the warm-up.
func (p *dragonboatSessions) take(ctx context.Context, host *dragonboat.NodeHost) (s *dragonclient.Session, err error) {
	p.mu.Lock()
	if n := len(p.idle); n > 0 {
		s, p.idle = p.idle[n-1], p.idle[:n-1]
	}
	p.mu.Unlock()
	if s != nil {
		return s, nil
	}

	err = untilAnswered(ctx, func(attempt context.Context) (err error) {
		s, err = host.SyncGetSession(attempt, shard)
		return err
	})
	return s, err
}

// completed takes back a session whose proposal was answered.
func (p *dragonboatSessions) completed(s *dragonclient.Session) {
	s.ProposalCompleted()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, s)
}

// writeCertificate writes a key and its certificate for loopback. All members derive the same key, which is its
// own authority.
func writeCertificate(file string) error {
	seed := sha256.Sum256([]byte(secret))
	key := ed25519.NewKeyFromSeed(seed[:])
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "peerbench"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotAfter: time.Now().Add(24 * time.Hour), IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}

	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	return os.WriteFile(file, append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...), 0o600)
}
