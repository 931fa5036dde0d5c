package ui

import (
	"crypto/x509"
	"log/slog"
	"net/http"

	"github.com/clatter-go/clatter/internal/display"
)

// actionLog returns the logger for an action, with what the request says about its sender. The dashboard verifies
// none of it: that is the job of the host's server and of Config.Authorize. The user name of basic authentication is
// left out, because it is often an API token.
func (d *dashboard) actionLog(r *http.Request, action string) *slog.Logger {
	log := d.log.With("action", action, "remote_addr", display.Text(r.RemoteAddr))

	// Behind a proxy, the certificate may be the proxy's, so it has a key of its own.
	if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
		log = log.With("client_cert", display.Name(holderOf(r.TLS.PeerCertificates[0])))
	}
	return log
}

func holderOf(cert *x509.Certificate) string {
	switch {
	case cert.Subject.CommonName != "":
		return cert.Subject.CommonName
	case len(cert.EmailAddresses) > 0:
		return cert.EmailAddresses[0]
	case len(cert.URIs) > 0:
		return cert.URIs[0].Redacted()
	case len(cert.DNSNames) > 0:
		return cert.DNSNames[0]
	}
	return cert.Subject.String()
}
