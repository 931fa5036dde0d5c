package nodetest_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// authority is what a company has already: it signs certificates in which the common name
// is that of a machine.
type authority struct {
	cert *x509.Certificate
	key  ed25519.PrivateKey
}

func newAuthority(t *testing.T) *authority {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	a := &authority{&x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "corp"}, NotBefore: time.Now(), NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}, key}
	a.cert, err = x509.ParseCertificate(a.sign(t, a.cert, key))
	require.NoError(t, err)
	return a
}

func (a *authority) sign(t *testing.T, c *x509.Certificate, key ed25519.PrivateKey) []byte {
	raw, err := x509.CreateCertificate(rand.Reader, c, a.cert, key.Public(), a.key)
	require.NoError(t, err)
	return raw
}

func (a *authority) certify(t *testing.T, name string) *tls.Config {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	raw := a.sign(t, &x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: name}, NotBefore: time.Now(), NotAfter: time.Now().Add(time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	}, key)
	roots := x509.NewCertPool()
	roots.AddCert(a.cert)
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{{Certificate: [][]byte{raw}, PrivateKey: key}}}
}

func commonName(c *x509.Certificate) (string, error) { return c.Subject.CommonName, nil }

// Who has the secret, but no certificate of the company, stays outside.
func TestNodesHaveCertificatesOfAnAuthorityOfTheUsers(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		corp, other := newAuthority(t), newAuthority(t)
		c := nodetest.New(t, 4, nodetest.Configure(func(i int, c *node.Config) {
			expect3(i, c)
			c.PeerName, c.TLS, c.NonVoter = commonName, corp.certify(t, c.Name), i == 3
			c.Name = "" // it is that of the certificate
		}))
		for i := range 4 {
			require.Equal(t, fmt.Sprint("n", i), c.Node(i).Name())
			put(t, c.Node(i), "k", fmt.Sprint(i))
		}
		c.Crash(1)
		c.Restart(1)
		put(t, c.Node(1), "k", "back")
		c.Crash(3)
		c.Reconfigure(3, func(c *node.Config) { c.TLS = other.certify(t, "n3") })
		require.NoError(t, c.Begin(t.Context(), 3))
		require.ErrorContains(t, c.Node(3).Ready(limited(t)), "have another Secret, SecretFile, TLS or Cluster")
	})
}

func TestACertificateThatCannotWorkIsRefusedAtStart(t *testing.T) {
	corp := newAuthority(t)
	good := corp.certify(t, "a")
	for name, c := range map[string]struct {
		cfg  node.Config
		want string
	}{
		"another name":    {node.Config{Name: "b", TLS: good, PeerName: commonName}, `config: Name: "b": the certificate is of "a"`},
		"no roots":        {node.Config{TLS: &tls.Config{Certificates: good.Certificates}, PeerName: commonName}, "config: TLS: it has no RootCAs"},
		"no certificate":  {node.Config{TLS: &tls.Config{RootCAs: good.RootCAs}}, "config: TLS: the certificate of this node: there is no certificate"},
		"no spiffe":       {node.Config{TLS: good}, "config: TLS: the certificate of this node"},
		"PeerName alone":  {node.Config{PeerName: commonName}, "config: PeerName: TLS is not set"},
		"no name at all":  {node.Config{TLS: corp.certify(t, "a b"), PeerName: commonName}, `config: Name: "": the certificate is of "a b"`},
		"all faults once": {node.Config{Voters: 2, PeerName: commonName}, "config: Voters"},
	} {
		_, err := node.Start(t.Context(), c.cfg)
		require.ErrorContains(t, err, c.want, name)
	}
}
