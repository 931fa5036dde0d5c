package ui

import (
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/display"
)

const (
	keyParameter = "key"
	cookiePrefix = "clatter-key-"
	maxCookies   = 16 // of other processes, in one browser
	logLinkEvery = time.Minute
	maxLinkPath  = 128
)

var (
	processKey = sync.OnceValue(rand.Text)

	// All ports of a host share their cookies, so each process needs a name of its own.
	cookieName = sync.OnceValue(func() string { return cookiePrefix + rand.Text()[:8] })

	errNoKey = errors.New("this dashboard needs its key, which changes at each start: " +
		"open the link that the program has printed or logged")
)

// Link adds the key of this process to the URL of a dashboard, which has no query or fragment:
//
//	fmt.Println(ui.Link("http://127.0.0.1:8081/ui/"))
//
// The key is random, and valid until the process ends. It opens each of the process's dashboards that has no
// [Config.Authorize], or has [AllowKey].
func Link(dashboardURL string) string {
	return dashboardURL + "?" + keyParameter + "=" + processKey()
}

// AllowKey is a [Config.Authorize] that grants every permission to a visitor who has opened the [Link]. The
// dashboard then does not log that link, so print it yourself.
func AllowKey(r *http.Request, _ Permission) error {
	if !hasKey(r) {
		return errNoKey
	}
	return nil
}

func isKey(text string) bool {
	return subtle.ConstantTimeCompare([]byte(text), []byte(processKey())) == 1
}

func hasKey(r *http.Request) bool {
	inCookie := slices.ContainsFunc(r.CookiesNamed(cookieName()), func(c *http.Cookie) bool { return isKey(c.Value) })
	return inCookie || isKey(r.URL.Query().Get(keyParameter))
}

// moveKeyToCookie answers the link with a redirect to the same URL without the key. This keeps the key out of the
// address bar and of Referer.
func moveKeyToCookie(w http.ResponseWriter, r *http.Request) {
	// Without a Path, the browser uses the document's directory, which includes the prefix of any proxy.
	// With SameSiteStrictMode, it would not send the cookie after a click in another site's log viewer.
	http.SetCookie(w, &http.Cookie{
		Name: cookieName(), Value: processKey(), HttpOnly: true, Secure: r.TLS != nil, SameSite: http.SameSiteLaxMode,
	})
	expireOldCookies(w, r)

	w.Header().Set("Location", "./")
	w.WriteHeader(http.StatusSeeOther)
}

// expireOldCookies keeps the cookies of past processes from outgrowing a proxy's limit on headers. Browsers send
// the oldest first.
func expireOldCookies(w http.ResponseWriter, r *http.Request) {
	others := slices.DeleteFunc(r.Cookies(), func(c *http.Cookie) bool {
		return !strings.HasPrefix(c.Name, cookiePrefix) || c.Name == cookieName()
	})
	for _, c := range others[:max(0, len(others)-maxCookies)] {
		http.SetCookie(w, &http.Cookie{Name: c.Name, MaxAge: -1})
	}
}

// logLink tells the operator how to get in, after a visitor was refused.
func (d *dashboard) logLink(r *http.Request) {
	if d.refusals.Allow("link", logLinkEvery) {
		d.log.WarnContext(r.Context(),
			"dashboard refused a visitor without its key: open the link, or add its query to the address that you use",
			"link", Link(ownURL(r)), "remote_addr", display.Text(r.RemoteAddr))
	}
}

// plainPath matches a path that browsers send as it is: it has no escapes, and no empty or dot segments.
var plainPath = regexp.MustCompile(`^/([\w~-][\w.~-]*/)*$`)

// ownURL returns as much of the dashboard's URL as is safe to open with the key. The visitor chooses Host, so the
// address is that of the connection. The path is used only if a browser cannot resolve it to another.
func ownURL(r *http.Request) string {
	dir, _, _ := strings.Cut(requestedPath(r), marker)
	dir = strings.TrimSuffix(strings.TrimSuffix(dir, "/favicon.ico"), "/") + "/"
	if len(dir) > maxLinkPath || !plainPath.MatchString(dir) {
		return ""
	}

	addr, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if !ok {
		return dir
	}
	own := url.URL{Scheme: "http", Host: addr.String(), Path: dir}
	if r.TLS != nil {
		own.Scheme = "https"
	}
	return own.String()
}
