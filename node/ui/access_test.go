package ui

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/nodetest"
)

// visit sends a request that looks local, and has no cookie.
func visit(h http.Handler, method, target string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, target, nil)
	r.RemoteAddr, r.Host = "127.0.0.1:40000", "localhost"
	h.ServeHTTP(w, r)
	return w
}

func granting(granted Permission) Config {
	return Config{Authorize: func(_ *http.Request, p Permission) error {
		if p != granted {
			return errors.New("log in first")
		}
		return nil
	}}
}

func TestAuthorizeDecidesEveryRequest(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := nodetest.Single(t)
		refusing := newClient(t, n, granting(""))
		for path, kind := range map[string]string{
			"/": "text/plain", marker + "app.js": "text/plain", marker + "api/keys": "json", marker + "action/nothing": "json",
		} {
			for _, target := range []string{path, Link(path)} {
				w := visit(refusing, http.MethodGet, target)
				require.Equal(t, http.StatusForbidden, w.Code, target)
				require.Contains(t, w.Body.String(), "log in first", target)
				require.Contains(t, w.Header().Get("Content-Type"), kind, target)
				require.Empty(t, w.Result().Cookies(), target)
			}
		}

		for _, p := range []Permission{View, ReadValues, Operate} {
			require.Equal(t, http.StatusOK, visit(newClient(t, n, granting(p)), http.MethodGet, marker+"api/keys").Code, p)
		}
	})
}

func TestActionsPassAProxyOnlyFromItsOwnOrigin(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		c := newClient(t, nodetest.Single(t), Config{Authorize: AllowAll})
		post := func(h http.Handler, host, origin string, headers ...string) *httptest.ResponseRecorder {
			headers = append(headers, "Origin", origin, "Content-Type", "application/json")
			return send(h, http.MethodPost, "http://"+host+marker+"action/counter.add", `{"name":"c","amount":"1"}`, headers...)
		}
		const own, upstream = "http://ops.example:8080", "127.0.0.1:8081"
		marked := []string{"X-Forwarded-For", "192.0.2.1"}
		forwardedFor := func(host string) []string { return []string{"X-Forwarded-Host", host} }

		for name, test := range map[string]struct {
			host, origin string
			headers      []string
			allowed      bool
		}{
			"Host without the port":   {"ops.example", own, marked, true},
			"IPv6 without the port":   {"[2001:db8::1]", "http://[2001:db8::1]:8080", marked, true},
			"X-Forwarded-Host":        {upstream, own, forwardedFor("ops.example:8080"), true},
			"two proxies":             {upstream, own, forwardedFor("ops.example:8080, inner.example"), true},
			"another host":            {"ops.example", "http://other.example:8080", marked, false},
			"another port":            {"ops.example:80", own, marked, false},
			"another port, no proxy":  {"ops.example", own, nil, false},
			"another forwarded port":  {upstream, own, forwardedFor("ops.example:9090"), false},
			"an opaque origin":        {upstream, "null", forwardedFor(":1"), false},
			"a browser that tells":    {"ops.example", own, append([]string{"Sec-Fetch-Site", "same-site"}, marked...), false},
			"a proxy that tells none": {upstream, own, nil, false},
		} {
			w := post(c, test.host, test.origin, test.headers...)
			assert.Equal(t, test.allowed, w.Code == http.StatusOK, "%s: %s", name, w.Body)
		}
		require.Contains(t, post(c, upstream, own).Body.String(), "set X-Forwarded-Host")

		// With such middleware, another site can send X-Forwarded-Host itself.
		withCORS := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Access-Control-Allow-Origin", r.Header.Get("Origin"))
			c.ServeHTTP(w, r)
		})
		require.Equal(t, http.StatusForbidden, post(withCORS, "ops.example", "http://other.example", forwardedFor("other.example")...).Code)
	})
}
