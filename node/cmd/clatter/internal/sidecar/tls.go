package sidecar

import (
	"context"
	"crypto/tls"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/attach"
	"github.com/clatter-go/clatter/node/internal/conffile"
	"github.com/clatter-go/clatter/node/internal/setting"
)

// openTLS returns nil without the TLS flags.
func (f *Flags) openTLS() (*conffile.File[*tls.Config], error) {
	files, names := f.tls, setting.TLSFiles{CA: "--api-tls-ca", Cert: "--api-tls-cert", Key: "--api-tls-key"}
	switch {
	case files == setting.TLSFiles{}:
		return nil, nil
	case files.Cert == "" || files.Key == "":
		return nil, errors.New("TLS for the API needs both --api-tls-cert and --api-tls-key")
	case files.CA == "": // Load needs one, which is not used
		files.CA, names.CA = files.Cert, names.Cert
	}
	return conffile.OpenGroup(func() (*tls.Config, error) {
		config, err := files.Load(names)
		if err != nil {
			return nil, err
		}
		config.NextProtos = []string{"h2", "http/1.1"} // net/http does not add them to a result of GetConfigForClient
		if f.tls.CA != "" {
			config.SessionTicketsDisabled = true // a ticket could outlive its authority
			if config.ClientCAs, config.ClientAuth = config.RootCAs, tls.RequireAndVerifyClientCert; f.config.TokenFile != "" {
				config.ClientAuth = tls.VerifyClientCertIfGiven
			}
		}
		return config, nil
	}, files.Cert, files.Key, files.CA)
}

// followTLS returns a configuration that gives each new connection the last good version of the
// files, or nil if there are none.
func followTLS(n *node.Node, files *conffile.File[*tls.Config]) (_ *tls.Config, stop func()) {
	if files == nil {
		return nil, func() {}
	}
	var current atomic.Pointer[tls.Config]
	current.Store(files.Initial)
	ctx, cancel := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	watching.Go(func() {
		host := attach.Of(n)
		report, untrack := host.Files.Track(kv.KeeperOf(n.KV("")), "certificate")
		defer untrack()
		files.Watch(ctx, host.Logger.With("node", n.Name()), func(config *tls.Config) error {
			current.Store(config)
			return nil
		}, report)
	})
	config := &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return current.Load(), nil }}
	return config, func() { cancel(); watching.Wait() }
}
