package ui

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestKeyIsNeededAndGrantsOnlyView(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := nodetest.Single(t)
		plain, full := newClient(t, n, Config{}), newClient(t, n, Config{Authorize: AllowKey})
		for _, c := range []client{plain, full} {
			for _, path := range []string{"/", "/ui", marker + "app.js", marker + "api/keys", marker + "action/key.delete"} {
				for _, query := range []string{"", "?key=", "?key=" + processKey()[1:], "?key=" + processKey() + "A"} {
					w := visit(c, http.MethodGet, path+query)
					require.Equal(t, http.StatusForbidden, w.Code, path+query)
					require.Contains(t, w.Body.String(), "open the link")
					require.NotContains(t, fmt.Sprint(w.Header(), w.Body), processKey())
				}
			}
			require.Equal(t, http.StatusForbidden, send(c, http.MethodGet, "/", "", "Cookie", cookieName()+"=wrong").Code)
		}

		status := read[statusView](plain, "status")
		require.False(t, status.ReadValues || status.Operate)
		require.Contains(t, plain.post("counter.add", `{"name":"c","amount":"1"}`).Body.String(), "read-only")
		status = read[statusView](full, "status")
		require.True(t, status.ReadValues && status.Operate)
	})
}

func TestLinkMovesTheKeyToACookie(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		h := http.StripPrefix("/ui", newClient(t, nodetest.Single(t), Config{}))
		require.Equal(t, Link("./ui/"), visit(h, http.MethodGet, Link("/ui")).Header().Get("Location"))

		w := visit(h, http.MethodGet, Link("/ui/"))
		require.Equal(t, http.StatusSeeOther, w.Code)
		require.Equal(t, "./", w.Header().Get("Location"))
		cookie := cookieName() + "=" + processKey()
		require.Equal(t, []string{cookie + "; HttpOnly; SameSite=Lax"}, w.Header().Values("Set-Cookie"))
		require.Equal(t, http.StatusOK, send(h, http.MethodGet, "/ui/", "", "Cookie", cookiePrefix+"other=1; "+cookie).Code)
		require.True(t, visit(h, http.MethodGet, Link("https://localhost/ui/")).Result().Cookies()[0].Secure)

		old := "login=1"
		for i := range maxCookies + 1 {
			old += fmt.Sprintf("; %s%d=1", cookiePrefix, i)
		}
		set := send(h, http.MethodGet, Link("/ui/"), "", "Cookie", old).Header().Values("Set-Cookie")
		require.Equal(t, []string{cookiePrefix + "0=; Max-Age=0"}, set[1:], "only the oldest of our own is removed")
	})
}

func TestRefusalLogsTheLinkOnceAMinute(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		var log logtest.Buffer
		n, logger := nodetest.Single(t), slog.New(slog.NewTextHandler(&log, nil))
		visit(Handler(n, Config{Authorize: AllowKey, Logger: logger}), http.MethodGet, "/ui/")
		require.Empty(t, log.String(), "a key that allows actions is not logged")

		h := Handler(n, Config{Logger: logger})
		for want := 1; want <= 2; want++ {
			visit(h, http.MethodGet, "/ui/")
			visit(h, http.MethodGet, "/ui/")
			require.Equal(t, want, log.Count(Link("/ui/")))
			time.Sleep(logLinkEvery + time.Second)
		}
	})
}

func TestLoggedLinkLeadsOnlyToThisServer(t *testing.T) {
	const own = "http://127.0.0.1:8081"
	ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 8081})
	for target, want := range map[string]string{
		"/":                              own + "/",
		"/favicon.ico":                   own + "/",
		"/ops/v1.2":                      own + "/ops/v1.2/",
		"/ui/_clatter/api/status?next=x": own + "/ui/",
		"http://other.example/ui/":       own + "/ui/",
		"https://other.example/ui/":      "https://127.0.0.1:8081/ui/",
		"//other.example/":               "",
		"/ui/../redirect/":               "",
		"/ui/%2e%2e/redirect/":           "",
		`/ui/..\redirect/`:               "",
		"/ui/%0Aforged%20line/":          "",
		"/ui/@other.example/":            "",
		"/" + strings.Repeat("a", 200):   "",
	} {
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, target, nil)
		r.Host = "other.example"
		r.Header.Set("X-Forwarded-Host", "other.example")
		assert.Equal(t, want, ownURL(r), target)
	}
}
