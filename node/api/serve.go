package api

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/ingress"
	"github.com/clatter-go/clatter/node/internal/certfile"
)

// streamWindow is how much of a request HTTP/2 accepts before the handler reads it.
const streamWindow = 64 << 10

// Serve serves HTTP/1.1 and HTTP/2 on l, and closes it. It returns nil when the node has left or is
// closed, so callers can still give back their holds during Leave.
//
// [node.Run] waits for its functions before it calls Leave. When it stops, Serve therefore tells the callers
// that the node is closing, and returns nil as soon as they have given everything back. The API is served in
// the background until the node has left.
//
// config may be nil on loopback or a Unix socket. Elsewhere it is required, and must verify client
// certificates unless the [Config] has Authenticate or TokenFile.
func (h *Handler) Serve(l net.Listener, config *tls.Config) error {
	if l == nil {
		return invalid("the listener of the API is nil")
	}
	if err := h.checkListener(l, config); err != nil {
		_ = l.Close() // the first error says more
		return err
	}

	var err error
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		err = h.serveUntilClosed(l, config)
	}()
	select {
	case <-ended:
		return err
	case <-h.host.RunStopping:
	}

	h.keeper.Go(func(context.Context) { <-ended }) // so that the node's Close waits for the server
	if h.dismissCallers(ended) {
		return nil
	}
	return err
}

// checkListener refuses a listener through which strangers could call.
func (h *Handler) checkListener(l net.Listener, config *tls.Config) error {
	secure := config != nil && (h.cfg.Authenticate != nil || h.cfg.TokenFile != "" ||
		config.ClientAuth >= tls.VerifyClientCertIfGiven || config.GetConfigForClient != nil)
	if !secure && !ingress.IsLocalAddr(l.Addr()) {
		return invalid("%s is not a loopback address, so the API needs TLS, and client certificates, TokenFile or Authenticate", l.Addr())
	}
	if config != nil && config.ClientAuth >= tls.VerifyClientCertIfGiven && config.ClientCAs == nil && config.GetConfigForClient == nil {
		return invalid("the TLS configuration of the API has no ClientCAs, so it would accept certificates of any public authority")
	}
	return nil
}

// serveUntilClosed returns when the node is closed or l fails.
func (h *Handler) serveUntilClosed(l net.Listener, config *tls.Config) error {
	defer func() { _ = l.Close() }() // the server has usually closed it
	defer certfile.Watch(&h.host.Files, "certificate", h.log, func() *tls.Config { return config })()

	// Above the limits, so that a client is refused and does not queue its renewals behind its watches.
	streams := 2 * (h.quotas.limits[ordinary] + h.quotas.limits[urgent] + h.quotas.limits[waiting])
	server := &http.Server{
		Handler: h, TLSConfig: config.Clone(), Protocols: new(http.Protocols), MaxHeaderBytes: 64 << 10,
		ReadHeaderTimeout: 10 * time.Second, ReadTimeout: readTimeout, IdleTimeout: 2 * time.Minute,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams: streams, SendPingTimeout: time.Minute, WriteByteTimeout: writeTimeout, MaxReadFrameSize: 16 << 10,
			// Requests that wait for memory buffer little, and together cannot fill the connection's window.
			MaxReceiveBufferPerStream: streamWindow, MaxReceiveBufferPerConnection: min(streams, 1<<14) * streamWindow,
		},
		BaseContext: func(net.Listener) context.Context { return context.WithValue(context.Background(), ownServer{}, true) },
		ErrorLog:    log.New(serverLog{h}, "", 0),
	}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetHTTP2(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	defer func() { _ = server.Close() }() // its error is that of closing the listener

	served := make(chan error, 1)
	go func() {
		if config == nil {
			served <- server.Serve(l)
		} else {
			served <- server.ServeTLS(l, "", "")
		}
	}()
	select {
	case err := <-served:
		return fmt.Errorf("serve the API: %w", err)
	case <-h.keeper.Closed():
	}

	ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
	defer cancel()
	_ = server.Shutdown(ctx) // all calls have ended, and this only lets their answers out
	if err := <-served; !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve the API: %w", err)
	}
	return nil
}

// serverLog takes the lines of an http.Server, which reports failed handshakes in no other way.
type serverLog struct{ h *Handler }

func (l serverLog) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	rest, handshake := strings.CutPrefix(text, "http: TLS handshake error from ")
	switch addr, cause, _ := strings.Cut(rest, ": "); {
	case !handshake:
		l.h.log.Warn(text)
	case cause == "EOF" || strings.HasPrefix(cause, "read "): // as after a TCP probe
		l.h.log.Debug(text)
	default:
		l.h.note(unauthenticated, &caller{addr: addr}, "the TLS handshake failed: "+cause)
	}
	return len(line), nil
}
