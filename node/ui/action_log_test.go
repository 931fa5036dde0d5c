package ui

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/node/nodetest"
)

type accountKey struct{}

// accountHandler is a host's log handler, which adds the account that the host's middleware has found.
type accountHandler struct{ slog.Handler }

func (h accountHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return accountHandler{h.Handler.WithAttrs(attrs)}
}

func (h accountHandler) Handle(ctx context.Context, r slog.Record) error {
	account, _ := ctx.Value(accountKey{}).(string)
	r.AddAttrs(slog.String("account", account))
	return h.Handler.Handle(ctx, r)
}

func TestTheLogOfAnActionNamesItsSenderAndNoSecret(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := nodetest.Single(t)
		basic := func(user, password string) func(*http.Request) {
			return func(r *http.Request) { r.SetBasicAuth(user, password) }
		}
		certified := func(cert *x509.Certificate) func(*http.Request) {
			return func(r *http.Request) { r.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{cert}} }
		}
		spiffe := &url.URL{Scheme: "spiffe", Host: "example.org", Path: "/ops"}

		for _, test := range []struct {
			login func(*http.Request)
			want  string
		}{
			{basic("secret", "x"), ""}, // an API token with a dummy password
			{basic("secret", ""), ""},
			{func(r *http.Request) { r.Header.Set("Authorization", "Bearer secret") }, ""},
			{certified(&x509.Certificate{Subject: pkix.Name{CommonName: "grace"}}), "client_cert=grace "},
			{certified(&x509.Certificate{Subject: pkix.Name{CommonName: "ada\u202e"}}), `client_cert=ada\u202e `},
			{certified(&x509.Certificate{URIs: []*url.URL{spiffe}}), "client_cert=spiffe://example.org/ops "},
		} {
			var log logtest.Buffer
			c := newClient(t, n, Config{Authorize: AllowAll, Logger: slog.New(accountHandler{slog.NewTextHandler(&log, nil)})})
			host := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				test.login(r)
				c.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), accountKey{}, "ops")))
			})
			for _, body := range []string{`{"name":"c","amount":"1"}`, `{"name":"c","amount":"one"}`} {
				send(host, http.MethodPost, marker+"action/counter.set", body, "Content-Type", "application/json")
			}

			lines := strings.Split(strings.TrimSpace(log.String()), "\n")
			require.Len(t, lines, 2)
			require.Contains(t, lines[0], ":40000 "+test.want+"result=")
			require.Contains(t, lines[1], ":40000 "+test.want+"err=")
			require.Equal(t, 2, log.Count("account=ops"))
			require.NotContains(t, log.String(), "secret")
		}
	})
}
