package browser

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue"
)

func htmlPage(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.WriteHeader(status)
		_, _ = io.WriteString(w, "<h1>A page of the proxy</h1>") // the browser may have gone
	}
}

func TestAnExpiredLoginSaysToSignInAgain(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 1)[0]
	submit(t, openQueue(t, n, "mail", workqueue.Config{}))
	provider := httptest.NewServer(htmlPage(http.StatusOK))
	t.Cleanup(provider.Close)

	var refusal atomic.Pointer[http.Handler] // nil while the login is valid
	base := serveBehind(t, n, func(w http.ResponseWriter, r *http.Request) bool {
		switch refuse := refusal.Load(); {
		case r.URL.Path == "/login":
			htmlPage(http.StatusOK)(w, r)
		case refuse != nil:
			(*refuse).ServeHTTP(w, r)
		default:
			return false
		}
		return true
	})

	// The redirect to the provider leaves the dashboard's port, and its content security policy logs that.
	b := newTab(t, "http://127.0.0.1:")
	b.base = base
	b.open("queues")
	_, err := chromedp.Call(b.ctx, log.Disable, struct{}{})
	require.NoError(t, err)

	const signIn = "Reload the page to sign in again"
	for _, test := range []struct {
		refuse http.Handler
		want   string
	}{
		{htmlPage(http.StatusOK), signIn},
		{htmlPage(http.StatusUnauthorized), signIn},
		{htmlPage(http.StatusForbidden), signIn},
		{http.RedirectHandler("/login", http.StatusFound), signIn},
		{http.RedirectHandler(provider.URL, http.StatusFound), signIn},
		{htmlPage(http.StatusBadGateway), "Unexpected answer from the server (HTTP 502)"},
	} {
		refusal.Store(&test.refuse)
		b.see(".notice", test.want)
		refusal.Store(nil)
		b.gone(".notice", "")
	}

	refusal.Store(new(http.RedirectHandler(provider.URL, http.StatusFound)))
	b.act("tbody tr", "mail", "queue.pause")
	b.see("#toast .bad", signIn)
	b.see(".notice", signIn)
	b.screenshot("expired-login")
}
