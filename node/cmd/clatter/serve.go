package main

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"
)

// serveHTTP serves handler until stop is called. The returned context also ends if the server fails.
func serveHTTP(ctx context.Context, listener net.Listener, handler http.Handler, log *slog.Logger) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	server := &http.Server{
		Handler: handler, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelWarn),
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		cancel(fmt.Errorf("serve HTTP: %w", server.Serve(listener)))
	}()
	return ctx, func() {
		_ = server.Close() // its error is that of closing the listener
		<-done
	}
}
