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

func TestNamesAreShownOnlyToLocalhostOrWithAPermission(t *testing.T) {
	granting := func(granted Permission) Config {
		return Config{Authorize: func(_ *http.Request, p Permission) error {
			if p != granted {
				return errors.New("log in first")
			}
			return nil
		}}
	}
	inFakeTime(t, func(t *testing.T) {
		n := nodetest.Single(t)
		_, err := n.KV("").Put(t.Context(), "cookie", nil)
		require.NoError(t, err)

		for name, c := range map[string]struct {
			cfg                      Config
			from, host, header, says string
		}{
			"a port forward":       {from: "127.0.0.1:1", host: "localhost:8081", says: "cookie"},
			"IPv6":                 {from: "[::1]:1", host: "[::1]:8081", says: "cookie"},
			"another machine":      {from: "10.0.0.9:1", host: "localhost", says: "ui.View"},
			"DNS rebinding":        {from: "127.0.0.1:1", host: "shop.example", says: "ui.View"},
			"a proxy":              {from: "127.0.0.1:1", host: "localhost", header: "X-Forwarded-For", says: "ui.View"},
			"without a permission": {cfg: granting(""), from: "10.0.0.9:1", host: "shop.example", says: "log in first"},
			"with View":            {cfg: granting(View), from: "10.0.0.9:1", host: "shop.example", says: "cookie"},
			"with only ReadValues": {cfg: granting(ReadValues), from: "10.0.0.9:1", host: "shop.example", says: "cookie"},
			"with only Operate":    {cfg: granting(Operate), from: "10.0.0.9:1", host: "shop.example", says: "cookie"},
		} {
			w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/_clatter/api/keys", nil)
			r.RemoteAddr, r.Host = c.from, c.host
			if c.header != "" {
				r.Header.Set(c.header, "10.0.0.9")
			}
			Handler(n, c.cfg).ServeHTTP(w, r)
			assert.Contains(t, w.Body.String(), c.says, name)
			assert.Equal(t, c.says != "cookie", w.Code == http.StatusForbidden, name)
		}
	})
}
