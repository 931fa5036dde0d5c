package shard

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"
)

// idleTime is how long an unused connection is kept, and what is known about an owner's protocols.
const idleTime = 30 * time.Second

// defaultTransport forwards requests if Config.Transport is nil. It keeps a request on HTTP/2 without
// TLS where that matters, provided that the owner's server accepts it.
type defaultTransport struct {
	dialer     net.Dialer
	usual, h2c *http.Transport

	mu      sync.Mutex
	accepts map[string]bool // h2c, by address
	since   time.Time       // when accepts was emptied
}

func newDefaultTransport() *defaultTransport {
	t := &defaultTransport{dialer: net.Dialer{Timeout: ownerWait}, accepts: map[string]bool{}}
	create := func() *http.Transport {
		return &http.Transport{
			DialContext: t.dialer.DialContext, TLSHandshakeTimeout: ownerWait, ForceAttemptHTTP2: true,
			MaxIdleConnsPerHost: 64, IdleConnTimeout: idleTime, DisableCompression: true,
		}
	}
	t.usual, t.h2c = create(), create()
	t.h2c.Protocols = new(http.Protocols)
	t.h2c.Protocols.SetUnencryptedHTTP2(true)
	return t
}

// RoundTrip relies on ReverseProxy to leave ProtoMajor and TLS as the request arrived.
func (t *defaultTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	grpc := strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc")
	if r.URL.Scheme == "http" && r.ProtoMajor == 2 && (r.TLS == nil || grpc) {
		port := r.URL.Port()
		if port == "" {
			port = "80"
		}
		if t.acceptsH2C(r.Context(), net.JoinHostPort(r.URL.Hostname(), port)) {
			return t.h2c.RoundTrip(r)
		}
	}
	return t.usual.RoundTrip(r)
}

func (t *defaultTransport) acceptsH2C(ctx context.Context, addr string) bool {
	t.mu.Lock()
	if time.Since(t.since) > idleTime {
		clear(t.accepts)
		t.since = time.Now()
	}
	accepts, known := t.accepts[addr]
	t.mu.Unlock()
	if known {
		return accepts
	}
	if accepts, known = t.probe(ctx, addr); known {
		t.mu.Lock()
		t.accepts[addr] = accepts
		t.mu.Unlock()
	}
	return accepts
}

// probe opens an HTTP/2 connection (RFC 9113, section 3.4), and sees whether a SETTINGS frame comes back.
// The request itself cannot be the trial, because its body can be read only once.
func (t *defaultTransport) probe(ctx context.Context, addr string) (accepts, known bool) {
	const (
		preface      = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
		noSettings   = "\x00\x00\x00\x04\x00\x00\x00\x00\x00"
		typePosition = 3
	)
	ctx, cancel := context.WithTimeout(ctx, ownerWait)
	defer cancel()
	conn, err := t.dialer.DialContext(ctx, "tcp", addr)
	if err != nil {
		return false, false
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() }) // at the latest on return
	var frame [len(noSettings)]byte
	if _, err = io.WriteString(conn, preface+noSettings); err == nil {
		_, err = io.ReadFull(conn, frame[:])
	}
	return frame[typePosition] == noSettings[typePosition], err == nil
}
