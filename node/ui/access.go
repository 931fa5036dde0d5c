package ui

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/ingress"
)

// admit returns why a request is refused. It ignores where the request seems to come from, because that of a proxy
// on this machine looks like that of a local user.
func (d *dashboard) admit(r *http.Request, isAction bool) error {
	if d.cfg.LoopbackOnly && !ingress.NamesLoopback(r) {
		return errors.New("this dashboard answers only requests for localhost or a loopback address")
	}
	if d.cfg.Authorize == nil && !hasKey(r) {
		d.logLink(r)
		return errNoKey
	}

	switch {
	case isAction:
		return d.authorize(r, Operate)
	case d.cfg.Authorize == nil:
		return nil
	}

	refusal := d.cfg.Authorize(r, View)
	if refusal == nil || d.cfg.Authorize(r, ReadValues) == nil || d.cfg.Authorize(r, Operate) == nil {
		return nil
	}
	if errors.Is(refusal, errNoKey) {
		return refusal
	}
	return fmt.Errorf("%w (ui.Config.Authorize has refused the permission ui.View)", refusal)
}

// refuse answers a request that was not admitted. The pages read the reason from JSON.
func refuse(w http.ResponseWriter, reason error, asJSON bool) {
	if asJSON {
		writeJSON(w, http.StatusForbidden, map[string]string{"error": reason.Error()})
		return
	}
	http.Error(w, display.Text(reason.Error()), http.StatusForbidden)
}

// checkOrigin refuses an action that a page of another origin has sent.
func (d *dashboard) checkOrigin(w http.ResponseWriter, r *http.Request) error {
	err := d.origins.Check(r)
	if err == nil {
		return nil
	}
	if r.Header.Get("Sec-Fetch-Site") != "" {
		return fmt.Errorf("%w: %v", errForbidden, err)
	}

	// On plain HTTP, browsers send only Origin, which a proxy's Host may not match. What the proxy reports is
	// enough, since another origin also needs a preflight to send JSON, unless the host's middleware grants that.
	allowsOtherOrigins := w.Header().Get("Access-Control-Allow-Origin") != ""
	if !allowsOtherOrigins && isProxiedFromOrigin(r) {
		return nil
	}
	return fmt.Errorf("%w: the action comes from a page at %s, but its Host is %s: "+
		"a proxy must pass on the browser's Host header with its port, or set X-Forwarded-Host to it",
		errForbidden, display.Quote(r.Header.Get("Origin")), display.Quote(r.Host))
}

// isProxiedFromOrigin reports whether a proxy says that the browser has sent the request to the host in Origin.
func isProxiedFromOrigin(r *http.Request) bool {
	origin, err := url.Parse(r.Header.Get("Origin"))
	if err != nil || origin.Host == "" || !ingress.IsForwarded(r) {
		return false
	}

	first, _, _ := strings.Cut(r.Header.Get("X-Forwarded-Host"), ",") // each proxy may append one
	host := &url.URL{Host: cmp.Or(strings.TrimSpace(first), r.Host)}
	samePort := host.Port() == origin.Port() || host.Port() == "" // nginx's $host has none
	return samePort && strings.EqualFold(host.Hostname(), origin.Hostname())
}
