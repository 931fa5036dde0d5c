package identity

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"math/big"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// office signs certificates as a company does: a root, and what it signs in its place.
type office struct {
	root, between *x509.Certificate
	key           ed25519.PrivateKey // of between
}

func newOffice(t *testing.T) *office {
	template := func(name string) *x509.Certificate {
		return &x509.Certificate{
			SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
			IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
		}
	}
	_, rootKey, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	root, err := sign(template("root"), template("root"), rootKey.Public(), rootKey)
	require.NoError(t, err)
	_, key, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	between, err := sign(template("between"), root, key.Public(), rootKey)
	require.NoError(t, err)
	return &office{root, between, key}
}

// certify returns the configuration of a node, as a user would write it.
func (o *office) certify(t *testing.T, uri string, until time.Time) *tls.Config {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	u, err := url.Parse(uri)
	require.NoError(t, err)
	leaf, err := sign(&x509.Certificate{
		SerialNumber: big.NewInt(2), NotBefore: time.Now().Add(-time.Hour), NotAfter: until, URIs: []*url.URL{u},
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	}, o.between, key.Public(), o.key)
	require.NoError(t, err)
	roots := x509.NewCertPool()
	roots.AddCert(o.root)
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{{Certificate: [][]byte{leaf.Raw, o.between.Raw}, PrivateKey: key}}}
}

func own(t *testing.T, cluster string, secret []byte, c *tls.Config) *Identity {
	p := &PKI{Config: c, Name: SPIFFE}
	name, err := p.Own()
	require.NoError(t, err)
	i, err := New(cluster, Node{name, 7}, [][]byte{secret}, p)
	require.NoError(t, err)
	return i
}

func TestOnlyWhoTheOwnAuthorityCertifiesIsLetIn(t *testing.T) {
	ours, theirs := newOffice(t), newOffice(t)
	later, before := time.Now().Add(time.Hour), time.Now().Add(-time.Minute)
	b := own(t, "c", one, ours.certify(t, "spiffe://corp/prod/node/b", later))
	for name, c := range map[string]struct {
		client *Identity
		dial   string
		ok     bool
	}{
		"certified":         {own(t, "c", one, ours.certify(t, "spiffe://corp/node/a", later)), "b", true},
		"any member":        {own(t, "c", one, ours.certify(t, "spiffe://corp/node/a", later)), "", true},
		"other name":        {own(t, "c", one, ours.certify(t, "spiffe://corp/node/a", later)), "x", false},
		"other authority":   {own(t, "c", one, theirs.certify(t, "spiffe://corp/node/a", later)), "b", false},
		"expired":           {own(t, "c", one, ours.certify(t, "spiffe://corp/node/a", before)), "b", false},
		"other secret":      {own(t, "c", two, ours.certify(t, "spiffe://corp/node/a", later)), "b", false},
		"other cluster":     {own(t, "d", one, ours.certify(t, "spiffe://corp/node/a", later)), "b", false},
		"by secret and not": {make1(t, "c", "a", one), "b", false},
	} {
		t.Run(name, func(t *testing.T) {
			clientErr, serverErr := meet(c.client.Client("p", c.dial), b.Server("p", func(error) {}))
			require.Equal(t, c.ok, errors.Join(clientErr, serverErr) == nil, "%v %v", clientErr, serverErr)
		})
	}
}

func TestACertificateIsAskedForAtEachHandshake(t *testing.T) {
	o := newOffice(t)
	fixed := o.certify(t, "spiffe://corp/node/a", time.Now().Add(time.Hour))
	asked := 0
	get := func() (*tls.Certificate, error) { asked++; return &fixed.Certificates[0], nil }
	b := own(t, "c", one, o.certify(t, "spiffe://corp/node/b", time.Now().Add(time.Hour)))
	for name, c := range map[string]*tls.Config{
		"server": {RootCAs: fixed.RootCAs, GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return get() }},
		"client": {RootCAs: fixed.RootCAs, GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return get() }},
	} {
		t.Run(name, func(t *testing.T) {
			a := own(t, "c", one, c)
			asked = 0
			for range 2 {
				require.NoError(t, errors.Join(meet(a.Client("p", "b"), b.Server("p", func(error) {}))))
				require.NoError(t, errors.Join(meet(b.Client("p", "a"), a.Server("p", func(error) {}))))
			}
			require.Equal(t, 4, asked)
		})
	}
}

func TestNamesAreReadFromOneURIOnly(t *testing.T) {
	for uri, want := range map[string]string{
		"spiffe://corp/node/a": "a", "spiffe://corp/ns/x/node/a-1": "a-1", "spiffe://corp/node/node/b": "b",
		"spiffe://corp/node/": "", "spiffe://corp/a": "", "spiffe://corp/node/a/b": "", "https://corp/node/a": "",
	} {
		u, err := url.Parse(uri)
		require.NoError(t, err)
		name, err := SPIFFE(&x509.Certificate{URIs: []*url.URL{u}})
		require.Equal(t, want, name, uri)
		require.Equal(t, want == "", errors.Is(err, ErrRefused), uri)
		_, err = SPIFFE(&x509.Certificate{URIs: []*url.URL{u, u}})
		require.ErrorIs(t, err, ErrRefused)
	}
}
