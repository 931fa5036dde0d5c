package sidecar

import (
	"crypto/tls"
	"errors"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/certfile"
	"github.com/clatter-go/clatter/node/internal/conffile"
	"github.com/clatter-go/clatter/node/internal/inside"
)

// openTLS returns nil without the TLS flags.
func (f *Flags) openTLS() (*conffile.File[*tls.Config], error) {
	files, names := f.tls, certfile.Paths{CA: "--api-tls-ca", Cert: "--api-tls-cert", Key: "--api-tls-key"}
	switch {
	case files == certfile.Paths{}:
		return nil, nil
	case files.Cert == "" || files.Key == "":
		return nil, errors.New("TLS for the API needs both --api-tls-cert and --api-tls-key")
	case files.CA == "": // Open needs one, which is not used
		files.CA, names.CA = files.Cert, names.Cert
	}
	return files.Open(names)
}

// followTLS returns a configuration that gives each new connection the last good version of the
// files, or nil if there are none.
func (s *Server) followTLS(n *node.Node) (_ *tls.Config, stop func()) {
	if s.tls == nil {
		return nil, func() {}
	}
	prepare := func(config *tls.Config) error {
		config.NextProtos = []string{"h2", "http/1.1"} // net/http does not add them to a result of GetConfigForClient
		if s.clientCerts {
			config.SessionTicketsDisabled = true // a ticket could outlive its authority
			config.ClientCAs, config.ClientAuth = config.RootCAs, tls.RequireAndVerifyClientCert
			if s.config.TokenFile != "" {
				config.ClientAuth = tls.VerifyClientCertIfGiven
			}
		}
		return nil
	}
	_ = prepare(s.tls.Initial)
	host := inside.Host(n)
	current, stop := certfile.Reload(s.tls, &host.Files, "certificate", host.Logger.With("node", n.Name()), prepare)
	return &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return current(), nil }}, stop
}
