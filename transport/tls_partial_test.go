package transport

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// returning makes c's GetConfigForClient return result.
func returning(c, result *tls.Config) {
	c.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return result, nil }
}

// Each field is tested again beside a GetConfigForClient whose result sets nothing.
func TestAnEmptyResultOfGetConfigForClientChangesNoField(t *testing.T) {
	testsize.Large(t)
	for field := range reflect.TypeFor[tls.Config]().Fields() {
		if field.IsExported() {
			t.Run(field.Name, func(t *testing.T) {
				withTLSRig(t, func(t *testing.T, r *tlsRig, c *tls.Config) {
					returning(c, &tls.Config{})
					tlsFields[field.Name](t, r, c)
				})
			})
		}
	}
}

func TestACheckHoldsInTheConfigurationAndInAPartialResult(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	revoked := errors.New("it is revoked")
	for says, check := range map[string]func(*tls.Config){
		"revoked": func(c *tls.Config) { c.VerifyConnection = func(tls.ConnectionState) error { return revoked } },
		"is revoked": func(c *tls.Config) {
			c.VerifyPeerCertificate = func([][]byte, [][]*x509.Certificate) error { return revoked }
		},
		"expired":           func(c *tls.Config) { c.Time = func() time.Time { return time.Now().Add(2 * time.Hour) } },
		"handshake failure": func(c *tls.Config) { c.CurvePreferences = []tls.CurveID{tls.CurveP384} },
	} {
		for _, where := range []string{"configuration", "result"} {
			t.Run(says+" in the "+where, func(t *testing.T) {
				withTLSRig(t, func(_ *testing.T, r *tlsRig, c *tls.Config) {
					result := &tls.Config{RootCAs: c.RootCAs, CurvePreferences: []tls.CurveID{}}
					for _, lenient := range []*tls.Config{c, result} {
						lenient.VerifyConnection = func(tls.ConnectionState) error { return nil }
						lenient.VerifyPeerCertificate = func([][]byte, [][]*x509.Certificate) error { return nil }
					}
					check(map[string]*tls.Config{"configuration": c, "result": result}[where])
					returning(c, result)
					r.a = r.start("a", c)
					r.requireRefuses(r.ca, says, func(c *tls.Config) { c.CurvePreferences = []tls.CurveID{tls.X25519} })
					if strings.Contains(says, "revoked") {
						require.Regexp(t, `has refused a certificate.* serial=\d+ err="it is revoked"`, r.log.String())
					}
				})
			})
		}
	}
}

func TestServerNamesOfTheConfigurationAndTheResultAreBothChecked(t *testing.T) {
	for name, try := range map[string]struct {
		base   string
		result *tls.Config
		ok     bool
	}{
		"only in the result":   {"", &tls.Config{ServerName: "a.test"}, false},
		"the result's fails":   {"nodes.test", &tls.Config{ServerName: "a.test"}, false},
		"the other fails":      {"a.test", &tls.Config{ServerName: "nodes.test"}, false},
		"the result skips":     {"a.test", &tls.Config{InsecureSkipVerify: true}, false},
		"it skips its own one": {"nodes.test", &tls.Config{ServerName: "a.test", InsecureSkipVerify: true}, true},
	} {
		t.Run(name, func(t *testing.T) {
			withTLSRig(t, func(t *testing.T, r *tlsRig, c *tls.Config) {
				c.ServerName = try.base
				returning(c, try.result)
				r.a = r.start("a", c)
				if dialed, _ := r.meet(r.ca); try.ok {
					require.NoError(t, dialed)
					require.Equal(t, 1, strings.Count(r.log.String(), "field=InsecureSkipVerify"))
				} else {
					require.ErrorContains(t, dialed, "not a.test")
				}
			})
		})
	}
}

func TestRootCAsOfAResultDoNotWidenNarrowerClientCAs(t *testing.T) {
	withTLSRig(t, func(t *testing.T, r *tlsRig, c *tls.Config) {
		servers := newTestCA(t, "servers")
		c.ClientCAs = c.RootCAs.Clone()
		c.RootCAs.AddCert(servers.cert)
		returning(c, &tls.Config{RootCAs: c.RootCAs})
		r.a = r.start("a", c)
		dialed, accepted := r.meet(servers)
		require.NoError(t, dialed)
		require.Error(t, accepted)
	})
}

func TestClientCAsThatRepeatRootCAsAreRotatedWithThem(t *testing.T) {
	withTLSRig(t, func(t *testing.T, r *tlsRig, c *tls.Config) {
		next := newTestCA(t, "next")
		c.ClientCAs = c.RootCAs.Clone()
		returning(c, &tls.Config{RootCAs: next.config(t, "a").RootCAs})
		r.a = r.start("a", c)
		r.requireMeets(next)
		r.requireRefuses(r.ca, "unknown authority")
	})
}
