package agent

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/clatter-go/clatter/internal/ingress"
	"github.com/clatter-go/clatter/internal/telemetry/throttle"
)

// httpLimits leaves room for a few headers of the largest size, which can take 30 times as much once parsed.
var httpLimits = ingress.Limits{Conns: 1024, Bytes: 4 * http.DefaultMaxHeaderBytes}

// ServeHTTP serves handler within httpLimits until stop is called. The returned context also ends if the server fails.
func ServeHTTP(ctx context.Context, listener net.Listener, handler http.Handler, log *slog.Logger) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	server := &http.Server{
		Handler: handler, ReadHeaderTimeout: 10 * time.Second, ReadTimeout: time.Minute, IdleTimeout: 2 * time.Minute,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelWarn),
		ConnState: func(c net.Conn, state http.ConnState) {
			if state == http.StateIdle {
				ingress.Answered(c)
			}
		},
	}
	var warned throttle.Log
	limited := ingress.Listen(listener, httpLimits, func() {
		if warned.Allow("", time.Minute) {
			log.Warn("the HTTP server closes connections because it has too many, or too many bytes of requests: "+
				"look for a client that does not close or finish them",
				"addr", listener.Addr().String(), "max_connections", httpLimits.Conns, "max_request_bytes", httpLimits.Bytes)
		}
	})
	done := make(chan struct{})
	go func() {
		defer close(done)
		cancel(fmt.Errorf("serve HTTP: %w", server.Serve(limited)))
	}()
	return ctx, func() {
		_ = server.Close() // its error is that of closing the listener
		<-done
	}
}
