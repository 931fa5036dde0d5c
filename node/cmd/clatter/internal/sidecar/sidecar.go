// Package sidecar serves the API for other languages in "clatter agent".
package sidecar

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/node/internal/certfile"
	"github.com/clatter-go/clatter/node/internal/conffile"
	"github.com/clatter-go/clatter/node/internal/setting"
)

// Flags configure the agent's API for other languages.
type Flags struct {
	flags    *pflag.FlagSet
	addr     string
	config   api.Config
	tls      certfile.Paths
	networks []string
}

// Add defines the flags, and returns their names.
func (f *Flags) Add(flags *pflag.FlagSet) []string {
	flags.StringVar(&f.addr, "api", "", "`host:port` for the gRPC and JSON API; beyond loopback it needs TLS and authentication")
	flags.StringVar(&f.tls.Cert, "api-tls-cert", "", "PEM `file` of the API's certificate")
	flags.StringVar(&f.tls.Key, "api-tls-key", "", "PEM `file` of its key")
	flags.StringVar(&f.tls.CA, "api-tls-ca", "", "PEM `file` of the authority that signs callers' certificates")
	flags.StringVar(&f.config.TokenFile, "api-token-file", "", "`file` with a caller's name and bearer token on each line")
	flags.StringArrayVar(&f.networks, "api-check-networks", nil, "`networks` that callers' health checks may reach, such as 10.0.0.0/8, separated by commas")
	flags.IntVar(&f.config.MaxRequests, "api-max-requests", 256, "concurrent requests of one caller")
	flags.IntVar(&f.config.MaxStreams, "api-max-streams", 1024, "watches and waiting calls of one caller")
	flags.IntVar(&f.config.MaxSessions, "api-max-sessions", 1024, "sessions of one caller")
	f.flags = flags
	return []string{
		"api", "api-tls-cert", "api-tls-key", "api-tls-ca", "api-token-file", "api-check-networks",
		"api-max-requests", "api-max-streams", "api-max-sessions",
	}
}

// Server is the checked Flags.
type Server struct {
	config api.Config
	tls    *conffile.File[*tls.Config] // nil without TLS

	clientCerts bool          // --api-tls-ca is set
	listener    net.Listener  // nil without --api
	served      chan struct{} // nil before Start
}

// Listen runs before the node starts, so that a mistake does not restart a node in vain.
// An error is a mistake in the flags, unless it is a *net.OpError.
func (f *Flags) Listen(hasPolicy bool) (*Server, error) {
	s := &Server{config: f.config, clientCerts: f.tls.CA != ""}
	if f.addr == "" {
		if f.tls != (certfile.Paths{}) || f.config.TokenFile != "" || f.networks != nil {
			return nil, errors.New("the --api-* flags need --api")
		}
		return s, nil
	}

	// An empty value, as from an unset shell variable, must not silently turn authentication off.
	if f.given("api-token-file") && f.config.TokenFile == "" {
		return nil, errors.New("--api-token-file or CLATTER_API_TOKEN_FILE is empty: give a file, or leave it out")
	}
	if f.given("api-tls-ca") && f.tls.CA == "" && f.config.TokenFile == "" {
		return nil, errors.New("--api-tls-ca or CLATTER_API_TLS_CA is empty: give a file, or leave it out")
	}
	if err := s.load(f); err != nil {
		return nil, err
	}

	if _, _, err := address.HostPort(f.addr); err != nil {
		return nil, fmt.Errorf("--api %s: %w", display.Quote(f.addr), err)
	}
	addr, err := net.ResolveTCPAddr("tcp", f.addr)
	switch anonymous := f.tls.CA == "" && f.config.TokenFile == ""; {
	case err != nil:
	case !addr.IP.IsLoopback() && (anonymous || s.tls == nil):
		return nil, fmt.Errorf(
			"--api %s is not on loopback: "+
				"use 127.0.0.1, or give --api-tls-cert and --api-tls-key with --api-tls-ca or --api-token-file",
			display.Quote(f.addr))
	case hasPolicy && anonymous:
		return nil, errors.New("a policy needs the names of the API's callers: give --api-token-file or --api-tls-ca")
	default:
		s.listener, err = net.ListenTCP("tcp", addr)
	}
	if err != nil {
		return nil, fmt.Errorf("--api: %w", err)
	}
	return s, nil
}

// given reports whether a flag or its variable is set, even to nothing.
func (f *Flags) given(flag string) bool {
	_, set := os.LookupEnv(setting.Variable(flag))
	return set || f.flags.Changed(flag)
}

func (s *Server) load(f *Flags) (err error) {
	if min(f.config.MaxRequests, f.config.MaxStreams, f.config.MaxSessions) < 1 {
		return errors.New("--api-max-requests, --api-max-streams and --api-max-sessions must be positive")
	}
	for text := range strings.FieldsSeq(strings.ReplaceAll(strings.Join(f.networks, " "), ",", " ")) {
		network, err := netip.ParsePrefix(text)
		if ip, notIP := netip.ParseAddr(text); notIP == nil {
			network, err = ip.Prefix(ip.BitLen())
		}
		if err != nil {
			return fmt.Errorf("--api-check-networks %s: give an IP address, or a network such as 10.0.0.0/8", display.Quote(text))
		}
		s.config.CheckNetworks = append(s.config.CheckNetworks, network)
	}
	if conffile.ReloadPath(f.config.TokenFile) != "" { // a pipe can be read only once
		if _, err := conffile.Open(f.config.TokenFile, setting.ParseTokens); err != nil {
			return fmt.Errorf("--api-token-file: %w", err)
		}
	}
	s.tls, err = f.openTLS()
	return err
}

// Start serves until the node has left. The returned context also ends if the server fails.
func (s *Server) Start(ctx context.Context, n *node.Node) (context.Context, error) {
	h, err := api.New(n, s.config)
	if err != nil {
		return ctx, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	s.served = make(chan struct{})
	go func() {
		defer close(s.served)
		config, stop := s.followTLS(n)
		defer stop()
		cancel(h.Serve(s.listener, config))
	}()
	return ctx, nil
}

// Addr returns the API's address, or "" without --api.
func (s *Server) Addr() string {
	if s.listener == nil {
		return ""
	}
	return s.listener.Addr().String()
}

// Close is called when the node has stopped, or was never started.
func (s *Server) Close() {
	if s.listener != nil {
		_ = s.listener.Close() // Serve has usually closed it
	}
	if s.served != nil {
		<-s.served
	}
}
