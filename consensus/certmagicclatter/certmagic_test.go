package certmagicclatter_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddyserver/certmagic"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/clatter-go/clatter/consensus/certmagicclatter"
	"github.com/clatter-go/clatter/node/nodetest"
)

const domain = "shop.test"

// issuer signs certificates in the test's process. They name no OCSP responder.
type issuer struct {
	lifetime time.Duration
	issued   atomic.Int64
}

func (*issuer) IssuerKey() string { return "local" }

func (is *issuer) Issue(_ context.Context, csr *x509.CertificateRequest) (*certmagic.IssuedCertificate, error) {
	time.Sleep(2 * time.Second) // long enough for the other nodes to try as well
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	leaf := &x509.Certificate{SerialNumber: big.NewInt(is.issued.Add(1)), DNSNames: csr.DNSNames, NotBefore: time.Now(), NotAfter: time.Now().Add(is.lifetime)}
	der, err := x509.CreateCertificate(rand.Reader, leaf, &x509.Certificate{}, csr.PublicKey, key)
	return &certmagic.IssuedCertificate{Certificate: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})}, err
}

func configOf(t *testing.T, s certmagic.Storage, is *issuer) (cfg *certmagic.Config) {
	cache := certmagic.NewCache(certmagic.CacheOptions{
		GetConfigForCert: func(certmagic.Certificate) (*certmagic.Config, error) { return cfg, nil }, Logger: zap.NewNop(),
	})
	t.Cleanup(cache.Stop)
	cfg = certmagic.New(cache, certmagic.Config{
		Storage: s, Issuers: []certmagic.Issuer{is}, Logger: zap.NewNop(),
		OCSP: certmagic.OCSPConfig{DisableStapling: true}, DisableARI: true,
	})
	return cfg
}

func TestThreeNodesOrderRenewAndCleanUpOneCertificate(t *testing.T) {
	withStorages(t, func(t *testing.T, _ *nodetest.Cluster, s [3]*certmagicclatter.Storage) {
		ctx, is := t.Context(), &issuer{lifetime: time.Minute} // due for renewal at once
		configs := []*certmagic.Config{configOf(t, s[0], is), configOf(t, s[1], is), configOf(t, s[2], is)}
		everywhere := func(serial int64, action func(cfg *certmagic.Config) error) {
			var wg sync.WaitGroup
			for _, cfg := range configs {
				wg.Go(func() { assert.NoError(t, action(cfg)) })
			}
			wg.Wait()
			require.Equal(t, serial, is.issued.Load())
			for _, cfg := range configs {
				cert, err := cfg.CacheManagedCertificate(ctx, domain)
				require.NoError(t, err)
				require.Equal(t, serial, cert.Leaf.SerialNumber.Int64())
			}
		}
		everywhere(1, func(cfg *certmagic.Config) error { return cfg.ObtainCertSync(ctx, domain) })
		require.NoError(t, configs[0].ObtainCertSync(ctx, "old.test"))

		is.lifetime = 90 * 24 * time.Hour
		everywhere(3, func(cfg *certmagic.Config) error { return cfg.RenewCertSync(ctx, domain, false) })

		time.Sleep(time.Minute + 2*time.Second)
		require.NoError(t, certmagic.CleanStorage(ctx, s[1], certmagic.CleanStorageOptions{Logger: zap.NewNop(), OCSPStaples: true, ExpiredCerts: true}))
		sites, err := s[2].List(ctx, certmagic.StorageKeys.CertsPrefix(is.IssuerKey()), false)
		require.NoError(t, err)
		require.Equal(t, []string{"certificates/local/" + domain}, sites)
	})
}
