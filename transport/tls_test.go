package transport

import (
	"bytes"
	"context"
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"net"
	"net/url"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/transport/memnet"
)

type testCA struct {
	cert *x509.Certificate
	key  ed25519.PrivateKey
}

func newTestCA(t *testing.T, name string) *testCA {
	_, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	ca := &testCA{&x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true}, key}
	ca.cert = ca.sign(t, ca.cert, key)
	return ca
}

func (ca *testCA) sign(t *testing.T, template *x509.Certificate, key ed25519.PrivateKey) *x509.Certificate {
	template.SerialNumber, template.NotAfter = big.NewInt(1), time.Now().Add(time.Hour)
	raw, err := x509.CreateCertificate(rand.Reader, template, ca.cert, key.Public(), ca.key)
	require.NoError(t, err)
	cert, err := x509.ParseCertificate(raw)
	require.NoError(t, err)
	return cert
}

// config is for the node of that name. Its certificate is also valid for the host <name>.test.
func (ca *testCA) config(t *testing.T, name string, alsoTrusted ...*testCA) *tls.Config {
	_, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	leaf := ca.sign(t, &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, DNSNames: []string{name + ".test", "nodes.test"},
		URIs: []*url.URL{{Scheme: "spiffe", Host: "test", Path: "/node/" + name}},
	}, key)
	c := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{{Certificate: [][]byte{leaf.Raw}, PrivateKey: key}}}
	for _, trusted := range append(alsoTrusted, ca) {
		c.RootCAs.AddCert(trusted.cert)
	}
	return c
}

// tlsRig has a node "a" under test. Each dial meets a new peer, so each needs a handshake.
type tlsRig struct {
	t     *testing.T
	ca    *testCA
	net   *memnet.Net
	book  pages
	log   logtest.Buffer
	nodes int
	a     *Transport
}

func withTLSRig(t *testing.T, test func(t *testing.T, r *tlsRig, c *tls.Config)) {
	synctest.Test(t, func(t *testing.T) {
		r := &tlsRig{t: t, ca: newTestCA(t, "root"), net: memnet.New(1)}
		test(t, r, r.ca.config(t, "a"))
	})
}

func (r *tlsRig) config(name string, c *tls.Config) Config {
	r.nodes++
	conn, err := r.net.Listen(fmt.Sprintf("10.0.0.%d:7000", r.nodes))
	require.NoError(r.t, err)
	cfg := config(conn, name, 1)
	cfg.TLS, cfg.Logger = c, slog.New(slog.NewTextHandler(&r.log, nil))
	return cfg
}

func (r *tlsRig) start(name string, c *tls.Config) *Transport {
	n := start(r.t, r.config(name, c), &r.book)
	n.Answer("ping", func(context.Context, Peer, []byte) ([]byte, error) { return nil, nil })
	return n
}

// meet has a dial one new peer that ca has certified, and has another one dial a. Both trust r.ca.
func (r *tlsRig) meet(ca *testCA, tune ...func(*tls.Config)) (dialed, accepted error) {
	peer := func() *Transport {
		name := fmt.Sprint("p", r.nodes)
		c := ca.config(r.t, name, r.ca)
		for _, f := range tune {
			f(c)
		}
		return r.start(name, c)
	}
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	defer cancel()
	_, dialed = r.a.Call(ctx, peer().Self().Name, "ping", nil)
	_, accepted = peer().Call(ctx, "a", "ping", nil)
	return dialed, accepted
}

func (r *tlsRig) requireMeets(ca *testCA, tune ...func(*tls.Config)) {
	r.t.Helper()
	require.NoError(r.t, errors.Join(r.meet(ca, tune...)))
}

func (r *tlsRig) requireRefuses(ca *testCA, dialSays string, tune ...func(*tls.Config)) {
	r.t.Helper()
	dialed, accepted := r.meet(ca, tune...)
	require.ErrorContains(r.t, dialed, dialSays)
	require.Error(r.t, accepted)
}

func (r *tlsRig) requireNoStart(c *tls.Config, says string) {
	r.t.Helper()
	_, err := New(r.config("a", c))
	require.ErrorContains(r.t, err, says)
}

type tlsFieldTest = func(t *testing.T, r *tlsRig, c *tls.Config)

// harmless is for a setting that has no effect on these connections in crypto/tls either.
func harmless(set func(*tls.Config)) tlsFieldTest {
	return func(_ *testing.T, r *tlsRig, c *tls.Config) {
		set(c)
		r.a = r.start("a", c)
		r.requireMeets(r.ca)
	}
}

// overridden is for a setting that yields to the cluster's rules, with a warning.
func overridden(field string, set func(*tls.Config)) tlsFieldTest {
	return func(t *testing.T, r *tlsRig, c *tls.Config) {
		harmless(set)(t, r, c)
		require.Contains(t, r.log.String(), "field="+field)
		r.requireRefuses(newTestCA(t, "stranger"), "unknown authority")
	}
}

// verifier is for a hook that must see verified chains on both sides, and be obeyed.
func verifier(set func(*tls.Config, func([][]*x509.Certificate) error)) tlsFieldTest {
	return func(t *testing.T, r *tlsRig, c *tls.Config) {
		revoked := newTestCA(t, "revoked")
		c.RootCAs.AddCert(revoked.cert)
		set(c, func(chains [][]*x509.Certificate) error {
			if chains[0][1].Equal(revoked.cert) {
				return errors.New("it is revoked")
			}
			return nil
		})
		r.a = r.start("a", c)
		r.requireMeets(r.ca)
		r.requireRefuses(revoked, "it is revoked")
		r.requireRefuses(newTestCA(t, "stranger"), "unknown authority")
		require.NotContains(t, r.log.String(), "panicked")
	}
}

// useHello uses what crypto/tls and quic-go provide in every ClientHelloInfo.
func useHello(hello *tls.ClientHelloInfo) error {
	_, _ = hello.Conn.RemoteAddr().(*net.UDPAddr).Port, hello.Conn.LocalAddr().(*net.UDPAddr).Port
	_, _, _ = hello.CipherSuites[0], hello.SignatureSchemes[0], hello.SupportedProtos[0]
	return hello.Context().Err()
}

// echKey returns an ECH key for X25519, HKDF-SHA256 and AES-128-GCM, and the list with its configuration.
func echKey(t *testing.T) ([]tls.EncryptedClientHelloKey, []byte) {
	key, err := ecdh.X25519().GenerateKey(rand.Reader)
	require.NoError(t, err)
	body := slices.Concat([]byte{1, 0, 0x20, 0, 32}, key.PublicKey().Bytes(), []byte("\x00\x04\x00\x01\x00\x01\x20\x0anodes.test\x00\x00"))
	config := append([]byte{0xfe, 0x0d, 0, byte(len(body))}, body...)
	return []tls.EncryptedClientHelloKey{{Config: config, PrivateKey: key.Bytes()}}, append([]byte{0, byte(len(config))}, config...)
}

func encryptedHello(setKeys func(*tls.Config, []tls.EncryptedClientHelloKey)) tlsFieldTest {
	return func(t *testing.T, r *tlsRig, c *tls.Config) {
		keys, list := echKey(t)
		set := func(c *tls.Config) { c.EncryptedClientHelloConfigList = list; setKeys(c, keys) }
		set(c)
		r.a = r.start("a", c)
		r.requireMeets(r.ca, set) // a client with a list fails unless the server accepts
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// tlsFields has a test for each field of tls.Config.
var tlsFields = map[string]tlsFieldTest{
	"Rand": func(t *testing.T, r *tlsRig, c *tls.Config) {
		var used atomic.Bool
		harmless(func(c *tls.Config) {
			c.Rand = readerFunc(func(p []byte) (int, error) { used.Store(true); return rand.Read(p) }) //nolint:staticcheck // programs still set it
		})(t, r, c)
		require.True(t, used.Load())
	},
	"Time": func(_ *testing.T, r *tlsRig, c *tls.Config) {
		c.Time = func() time.Time { return time.Now().Add(2 * time.Hour) }
		r.a = r.start("a", c)
		r.requireRefuses(r.ca, "expired")
	},
	"Certificates": func(_ *testing.T, r *tlsRig, c *tls.Config) {
		c.Certificates[0].PrivateKey = nil
		r.requireNoStart(c, "PrivateKey")
		c.Certificates = nil
		r.requireNoStart(c, "there is no certificate")
	},
	"NameToCertificate": harmless(func(c *tls.Config) { c.BuildNameToCertificate() }), //nolint:staticcheck // programs still call it
	"GetCertificate": func(t *testing.T, r *tlsRig, c *tls.Config) {
		var cert atomic.Pointer[tls.Certificate]
		cert.Store(&c.Certificates[0])
		c.Certificates, c.GetCertificate = nil, func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) { return cert.Load(), useHello(hello) }
		r.a = r.start("a", c)
		r.requireMeets(r.ca)
		cert.Store(nil)
		r.requireRefuses(r.ca, "there is no certificate")
		require.NotContains(t, r.log.String(), "panicked")
	},
	"GetClientCertificate": func(t *testing.T, r *tlsRig, c *tls.Config) {
		var cert atomic.Pointer[tls.Certificate]
		own := &c.Certificates[0]
		cert.Store(own)
		c.Certificates, c.GetClientCertificate = nil, func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return cert.Load(), errors.Join(request.Context().Err(), request.SupportsCertificate(own))
		}
		r.a = r.start("a", c)
		r.requireMeets(r.ca)
		cert.Store(nil)
		r.requireRefuses(r.ca, "there is no certificate")
		require.NotContains(t, r.log.String(), "panicked")
	},
	"GetConfigForClient": func(t *testing.T, r *tlsRig, c *tls.Config) {
		var current atomic.Pointer[tls.Config]
		var broken atomic.Bool
		c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			if broken.Load() {
				return nil, errors.New("the vault is sealed")
			}
			return current.Load(), useHello(hello)
		}
		r.a = r.start("a", c)
		next := newTestCA(t, "next")
		r.requireMeets(r.ca)
		r.requireRefuses(next, "unknown authority")

		current.Store(&tls.Config{RootCAs: r.ca.config(t, "a", next).RootCAs})
		r.requireMeets(r.ca)
		r.requireMeets(next)

		current.Store(next.config(t, "a"))
		r.requireMeets(next, func(c *tls.Config) { c.RootCAs = current.Load().RootCAs })
		r.requireRefuses(r.ca, "unknown authority", func(c *tls.Config) { c.RootCAs.AddCert(next.cert) })

		strict := next.config(t, "a")
		strict.VerifyConnection = func(cs tls.ConnectionState) error { return fmt.Errorf("%d chain refused", len(cs.VerifiedChains)) }
		current.Store(strict)
		r.requireRefuses(next, "1 chain refused")

		current.Store(nil)
		broken.Store(true)
		r.requireRefuses(r.ca, "the vault is sealed")
	},
	"VerifyPeerCertificate": verifier(func(c *tls.Config, check func([][]*x509.Certificate) error) {
		c.VerifyPeerCertificate = func(raw [][]byte, chains [][]*x509.Certificate) error {
			if !bytes.Equal(raw[0], chains[0][0].Raw) {
				return errors.New("the chain is of another certificate")
			}
			return check(chains)
		}
	}),
	"VerifyConnection": verifier(func(c *tls.Config, check func([][]*x509.Certificate) error) {
		c.VerifyConnection = func(cs tls.ConnectionState) error { return check(cs.VerifiedChains) }
	}),
	"RootCAs": func(_ *testing.T, r *tlsRig, c *tls.Config) {
		c.RootCAs = nil
		r.requireNoStart(c, "no RootCAs")
	},
	"ClientCAs": func(t *testing.T, r *tlsRig, c *tls.Config) {
		clients := newTestCA(t, "clients")
		c.ClientCAs = clients.config(t, "a").RootCAs
		r.a = r.start("a", c)
		dialed, accepted := r.meet(clients)
		require.Error(t, dialed)
		require.NoError(t, accepted)
		dialed, accepted = r.meet(r.ca)
		require.NoError(t, dialed)
		require.Error(t, accepted)
	},
	"ServerName": func(t *testing.T, r *tlsRig, c *tls.Config) {
		c.ServerName = "other.test"
		r.requireNoStart(c, `ServerName is "other.test"`)
		c.ServerName = "a.test"
		r.a = r.start("a", c)
		dialed, accepted := r.meet(r.ca, func(c *tls.Config) { c.ServerName = "nodes.test" })
		require.ErrorContains(t, dialed, "not a.test")
		require.NoError(t, accepted)
	},
	"InsecureSkipVerify": overridden("InsecureSkipVerify", func(c *tls.Config) { c.InsecureSkipVerify, c.ServerName = true, "other.test" }),
	"ClientAuth":         overridden("ClientAuth", func(c *tls.Config) { c.ClientAuth = tls.RequestClientCert }),
	"NextProtos":         overridden("NextProtos", func(c *tls.Config) { c.NextProtos = []string{"h2"} }),
	"ClientSessionCache": overridden("ClientSessionCache", func(c *tls.Config) { c.ClientSessionCache = tls.NewLRUClientSessionCache(1) }),
	"WrapSession": overridden("WrapSession", func(c *tls.Config) {
		c.WrapSession = func(tls.ConnectionState, *tls.SessionState) ([]byte, error) { return nil, errors.New("called") }
	}),
	"UnwrapSession": overridden("UnwrapSession", func(c *tls.Config) {
		c.UnwrapSession = func([]byte, tls.ConnectionState) (*tls.SessionState, error) { return nil, errors.New("called") }
	}),
	"SessionTicketsDisabled":      harmless(func(c *tls.Config) { c.SessionTicketsDisabled = true }),
	"SessionTicketKey":            harmless(func(c *tls.Config) { c.SessionTicketKey[0] = 1 }),         //nolint:staticcheck // programs still set it
	"PreferServerCipherSuites":    harmless(func(c *tls.Config) { c.PreferServerCipherSuites = true }), //nolint:staticcheck // programs still set it
	"CipherSuites":                harmless(func(c *tls.Config) { c.CipherSuites = []uint16{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256} }),
	"DynamicRecordSizingDisabled": harmless(func(c *tls.Config) { c.DynamicRecordSizingDisabled = true }),
	"Renegotiation":               harmless(func(c *tls.Config) { c.Renegotiation = tls.RenegotiateFreelyAsClient }),
	"MinVersion": func(t *testing.T, r *tlsRig, c *tls.Config) {
		c.MinVersion = tls.VersionTLS13 + 1
		r.requireNoStart(c, "MinVersion")
		harmless(func(c *tls.Config) { c.MinVersion = tls.VersionTLS12 })(t, r, c)
	},
	"MaxVersion": func(t *testing.T, r *tlsRig, c *tls.Config) {
		c.MaxVersion = tls.VersionTLS12
		r.requireNoStart(c, "MaxVersion is TLS 1.2")
		harmless(func(c *tls.Config) { c.MaxVersion = tls.VersionTLS13 })(t, r, c)
	},
	"CurvePreferences": func(t *testing.T, r *tlsRig, c *tls.Config) {
		c.CurvePreferences = []tls.CurveID{1}
		r.requireNoStart(c, "CurvePreferences")
		harmless(func(c *tls.Config) { c.CurvePreferences = []tls.CurveID{tls.CurveP384} })(t, r, c)
		r.requireRefuses(r.ca, "handshake failure", func(c *tls.Config) { c.CurvePreferences = []tls.CurveID{tls.X25519} })
	},
	"KeyLogWriter": func(t *testing.T, r *tlsRig, c *tls.Config) {
		var keys logtest.Buffer
		harmless(func(c *tls.Config) { c.KeyLogWriter = &keys })(t, r, c)
		require.Contains(t, keys.String(), "CLIENT_TRAFFIC_SECRET_0")
	},
	"EncryptedClientHelloConfigList": func(t *testing.T, r *tlsRig, c *tls.Config) {
		keys, list := echKey(t)
		c.EncryptedClientHelloConfigList = list
		r.requireNoStart(c, "without EncryptedClientHelloKeys")
		c.EncryptedClientHelloKeys, c.EncryptedClientHelloConfigList = keys, list[:9]
		r.requireNoStart(c, "EncryptedClientHelloConfigList cannot be used")
	},
	"EncryptedClientHelloKeys": encryptedHello(func(c *tls.Config, keys []tls.EncryptedClientHelloKey) { c.EncryptedClientHelloKeys = keys }),
	"GetEncryptedClientHelloKeys": encryptedHello(func(c *tls.Config, keys []tls.EncryptedClientHelloKey) {
		c.GetEncryptedClientHelloKeys = func(*tls.ClientHelloInfo) ([]tls.EncryptedClientHelloKey, error) { return keys, nil }
	}),
	// crypto/tls skips VerifyConnection when ECH is rejected, so this hook must not be able to admit anybody.
	"EncryptedClientHelloRejectionVerify": func(t *testing.T, r *tlsRig, c *tls.Config) {
		c.EncryptedClientHelloKeys, c.EncryptedClientHelloConfigList = echKey(t)
		c.EncryptedClientHelloRejectionVerify = func(tls.ConnectionState) error { return nil }
		r.a = r.start("a", c)
		dialed, _ := r.meet(r.ca)
		require.ErrorIs(t, dialed, ErrIdentity)
	},
}

func TestEachFieldOfTLSWorksOrIsRefused(t *testing.T) {
	testsize.Large(t)
	for field := range reflect.TypeFor[tls.Config]().Fields() {
		if !field.IsExported() {
			continue
		}
		t.Run(field.Name, func(t *testing.T) {
			require.NotNil(t, tlsFields[field.Name], "tls.Config has a new field: make it work or refuse it, and add its test")
			withTLSRig(t, tlsFields[field.Name])
		})
	}
}

func TestGetConfigForClientAloneIsAConfiguration(t *testing.T) {
	withTLSRig(t, func(_ *testing.T, r *tlsRig, c *tls.Config) {
		var current atomic.Pointer[tls.Config]
		current.Store(c)
		r.a = r.start("a", &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) { return current.Load(), useHello(hello) }})
		r.requireMeets(r.ca)
		current.Store(&tls.Config{Certificates: c.Certificates})
		r.requireRefuses(r.ca, "no RootCAs")
	})
}

func TestAHookThatPanicsFailsItsHandshakeOnly(t *testing.T) {
	withTLSRig(t, func(t *testing.T, r *tlsRig, c *tls.Config) {
		var fixed atomic.Bool
		c.VerifyConnection = func(tls.ConnectionState) error {
			if !fixed.Load() {
				panic("a bug of the host")
			}
			return nil
		}
		r.a = r.start("a", c)
		r.requireRefuses(r.ca, "VerifyConnection panicked: a bug of the host")
		require.Contains(t, r.log.String(), "hook=VerifyConnection")
		fixed.Store(true)
		r.requireMeets(r.ca)
	})
}
