package site_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/site"
)

// newAuthority returns a function that issues the TLS configuration of a gateway.
func newAuthority(t *testing.T) func(name string) *tls.Config {
	_, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	root := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	root = must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, root, root, key.Public(), key))(t)))(t)
	roots := x509.NewCertPool()
	roots.AddCert(root)
	return func(name string) *tls.Config {
		_, own, err := ed25519.GenerateKey(nil)
		require.NoError(t, err)
		leaf := &x509.Certificate{
			SerialNumber: big.NewInt(2), NotAfter: root.NotAfter, URIs: []*url.URL{{Scheme: "spiffe", Host: "example.test", Path: "/node/" + name}},
			ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
		}
		der := must(x509.CreateCertificate(rand.Reader, leaf, root, own.Public(), key))(t)
		return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: own}}}
	}
}

func TestWithTLSOnlyGatewaysOfTheAuthorityJoin(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		ours, theirs := newAuthority(t), newAuthority(t)
		fra, nyc, sfo := f.Add("fra", 1, 0, site.Export{}), f.Add("nyc", 1, 0, sitetest.Everything), f.Add("sfo", 1, 0, sitetest.Everything)

		misnamed := fra.Config(0)
		misnamed.TLS = ours("n0")
		var bad *node.ConfigError
		require.ErrorAs(t, site.Serve(t.Context(), fra.Node(0), misnamed), &bad)
		require.EqualError(t, bad, `config: TLS: a gateway is named <site>.<node>, here "fra.n0": the certificate is of "n0"`)

		for s, issue := range map[*sitetest.Site]func(string) *tls.Config{fra: ours, nyc: ours, sfo: theirs} {
			n, cfg := s.Node(0), s.Config(0)
			cfg.TLS, cfg.Join = issue(s.Name+".n0"), []string{fra.GatewayAddr(0)}
			go func() { _ = site.Serve(t.Context(), n, cfg) }() // it ends with the node
		}
		must(fra.Sites(0).At("nyc").KV("").Put(within(t, 10*time.Second), "k", nil))(t)
		require.ErrorIs(t, errOf(fra.Sites(0).At("sfo").KV("").Put(within(t, 5*time.Second), "k", nil)), site.ErrUnreachable)
	})
}
