package browser

import (
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/node/ui"
	"github.com/clatter-go/clatter/workqueue"
)

// fetch sends a request without cookies. With a body, it is a POST of JSON.
func fetch(t *testing.T, url, body string) (status int, answer string) {
	t.Helper()
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	require.NoError(t, err)
	req.Header.Set("Content-Type", "application/json")

	res, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer func() { _ = res.Body.Close() }()
	text, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	return res.StatusCode, string(text)
}

func listen(t *testing.T, h http.Handler) string {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return server.URL
}

func TestProxiesShowStrangersNoNames(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 1)[0]
	_, err := n.Mutex("invoice/ada").Lock(t.Context())
	require.NoError(t, err)

	refuse := func(*http.Request, ui.Permission) error { return errors.New("log in first") }
	mux := http.NewServeMux()
	mux.Handle(mount+"keyed/", ui.Handler(n, ui.Config{Logger: quiet}))
	mux.Handle(mount+"refusing/", ui.Handler(n, ui.Config{Authorize: refuse}))
	mux.Handle(mount, http.StripPrefix(strings.TrimSuffix(mount, "/"), n.Handler()))
	direct := listen(t, mux) + mount

	for _, p := range proxies(t) {
		t.Run(p.name, func(t *testing.T) {
			base := p.before(t, direct)
			for url, want := range map[string]string{
				base + "keyed/_clatter/api/locks":             "open the link",
				base + "refusing/_clatter/api/locks":          "log in first",
				ui.Link(base + "refusing/_clatter/api/locks"): "log in first",
				base + "report": "invoice/(hidden)",
			} {
				_, answer := fetch(t, url, "")
				require.Contains(t, answer, want, url)
				require.NotContains(t, answer, "/ada", url)
			}
			_, answer := fetch(t, ui.Link(base+"keyed/_clatter/api/locks"), "")
			require.Contains(t, answer, "invoice/ada")
		})
	}
}

func TestLinkAndActionsWorkBehindProxies(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 1)[0]
	direct := listen(t, ui.Handler(n, ui.Config{Authorize: ui.AllowKey, Logger: quiet})) + mount
	browser := newTab(t, "http://"+proxyName+":")

	for _, p := range proxies(t) {
		t.Run(p.name, func(t *testing.T) {
			queue := strings.ReplaceAll(p.name, " ", "-")
			submit(t, openQueue(t, n, queue, workqueue.Config{}))
			b, base := browser.in(t), strings.Replace(p.before(t, direct), proxyIP, proxyName, 1)

			b.do(chromedp.Navigate(ui.Link(base) + "#/queues"))
			b.see("main[data-page=queues]", "")
			require.Equal(t, base+"#/queues", b.text("location.href"))
			require.Empty(t, b.text("document.cookie + document.referrer"))

			b.actOnRow(queue, "queue.pause")
			if p.hidesHost {
				b.see("#toast .bad", "a proxy must pass on the browser's Host header")
			} else {
				b.succeeded("Paused queue " + queue)
			}
		})
	}
}

func TestLoggedLinkOpensAMountedDashboard(t *testing.T) {
	t.Parallel()
	var log logtest.Buffer
	dashboard := ui.Handler(startCluster(t, 1)[0], ui.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	origin := listen(t, http.StripPrefix(mount, dashboard))
	b := newTab(t, origin)

	b.do(chromedp.Navigate(origin + mount))
	b.see("body", "open the link")
	logged := regexp.MustCompile(`link="(.*?)"`).FindStringSubmatch(log.String())
	require.NotNil(t, logged, log.String())

	b.do(chromedp.Navigate(logged[1]))
	b.see(".settings", "read-only")
	require.Equal(t, origin+mount, b.text("location.href"))
}

func TestExpiredLoginShowsTheTextOfAuthorize(t *testing.T) {
	t.Parallel()
	var expired atomic.Bool
	b := newTab(t, serve(t, startCluster(t, 1)[0], ui.Config{Authorize: func(*http.Request, ui.Permission) error {
		if expired.Load() {
			return errors.New("sign in at " + hostile)
		}
		return nil
	}}))
	b.open("sessions")

	expired.Store(true)
	b.see(".notice", "Access refused.")
	b.see(".notice", "sign in at "+hostile)
	b.gone("main[data-page=sessions]", "")

	expired.Store(false)
	b.see("main[data-page=sessions]", "")
	b.gone(".notice", "")
}

func TestAPIRefusesAnonymousCallersThroughPlainNginx(t *testing.T) {
	t.Parallel()
	n, err := node.Start(t.Context(), node.Config{Listen: "127.0.0.1:0", Dir: t.TempDir(), Logger: quiet})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, n.Close()) })
	h, err := api.New(n, api.Config{})
	require.NoError(t, err)
	direct := listen(t, h) + api.Path + "Put"

	status, answer := fetch(t, direct, `{"key":"k"}`)
	require.Equal(t, http.StatusOK, status, answer)
	status, answer = fetch(t, proxy{start: nginxWith(plainLocation)}.before(t, direct), `{"key":"k"}`)
	require.Equal(t, http.StatusUnauthorized, status, answer)
	require.Contains(t, answer, "needs a client certificate or a token")
}
