package shard

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/seam/callctx"
)

// interruptWait is how long a handler whose context has ended can still use its connection, for example
// to send an error or a WebSocket's close frame.
const interruptWait = 250 * time.Millisecond

var errInterrupted = errors.New("the request was interrupted, because the function of its shard has ended")

// expired is a deadline that has passed.
var expired = time.Unix(1, 0)

// exchange is the ResponseWriter of a request on the owner of its shard. The end of a context interrupts
// neither a read nor a write, and a handler that returns early looks successful. So exchange cuts the
// handler off from its client, and makes an incomplete response fail.
type exchange struct {
	w         http.ResponseWriter
	call      *call
	deadlines bool // w supports them; otherwise each read and write runs in a goroutine

	reads, writes sync.WaitGroup // those goroutines

	mu               sync.Mutex
	reading, writing int   // operations in progress
	begun            bool  // w has a status
	evident          bool  // it can be told whether the response is complete; see owed
	missing          int64 // the bytes that an evident response still lacks
	broken           bool  // an operation was refused or cut off
	hijacked, done   bool

	// These tell a drain how long to wait, and are also guarded by mu.
	lastOp    time.Time // when the latest operation began
	streaming time.Time // when a response of unknown length was first flushed
	events    bool      // the response consists of server-sent events
}

// serve calls next for a request that x.call has admitted. Once next has returned, nothing holds up the shard.
func (x *exchange) serve(w http.ResponseWriter, r *http.Request, next http.Handler) {
	c := x.call
	x.w, x.deadlines = w, hasDeadlines(w)
	ctx, cancel := context.WithCancelCause(callctx.WithOwner(context.WithValue(r.Context(), shardKey{}, c.shard), c.ctx))
	defer cancel(nil)
	defer context.AfterFunc(c.ctx, func() { cancel(context.Cause(c.ctx)) })()
	r = r.WithContext(ctx)
	if r.Body != nil && r.Body != http.NoBody {
		r.Body = &exchangeBody{x, r.Body}
	}

	interrupted := func() bool {
		// This runs last, so that a write that waits for the client does not hold up the shard.
		defer x.writes.Wait()
		defer c.release(x)
		defer x.finish()
		defer context.AfterFunc(c.cutOff, x.cut)()
		next.ServeHTTP(x, r)
		return c.ctx.Err() != nil
	}()

	x.mu.Lock()
	begun, complete := x.begun, x.hijacked || (x.begun && x.evident && !x.broken && (x.missing <= 0 || r.Method == http.MethodHead))
	x.mu.Unlock()
	switch {
	case !interrupted || complete:
	case !begun:
		closeAfterResponse(w.Header(), r)
		http.Error(w, "the owner of the shard interrupted the request", http.StatusBadGateway)
	case !breakConnection(w) && r.Context().Value(http.ServerContextKey) != nil:
		x.reads.Wait()
		panic(http.ErrAbortHandler) // the server recovers, and aborts the response
	}
}

func hasDeadlines(w http.ResponseWriter) bool {
	for {
		switch v := w.(type) {
		case interface {
			SetReadDeadline(time.Time) error
			SetWriteDeadline(time.Time) error
		}:
			return true
		case interface{ Unwrap() http.ResponseWriter }:
			w = v.Unwrap()
		default:
			return false
		}
	}
}

// closeAfterResponse also keeps an HTTP/1 server from reading the rest of the body before it responds.
func closeAfterResponse(h http.Header, r *http.Request) {
	if r.ProtoMajor == 1 {
		h.Set("Connection", "close")
	}
}

// breakConnection keeps a response from ending regularly, and reports whether w allows that.
func breakConnection(w http.ResponseWriter) bool {
	control := http.NewResponseController(w)
	if control.SetWriteDeadline(expired) == nil {
		_ = control.SetReadDeadline(expired) // the response has failed already
		return true
	}
	conn, _, err := control.Hijack()
	if err == nil {
		_ = conn.Close() // likewise
	}
	return err == nil
}

// owed returns how many bytes a response needs to be complete, if that is known. One that is no success
// needs none. The bytes must be counted here, because a middleware that compresses drops Content-Length.
func owed(status int, h http.Header) (length int64, known bool) {
	if status >= http.StatusMultipleChoices || status == http.StatusNoContent {
		return 0, true
	}
	length, err := strconv.ParseInt(h.Get("Content-Length"), 10, 64)
	return length, err == nil
}

func (x *exchange) finish() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.done = true
}

// cut ends the operations in progress. A write may be waiting for the rest of the request's body.
func (x *exchange) cut() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.done || x.hijacked || x.reading+x.writing == 0 {
		return
	}
	x.broken = true
	control := http.NewResponseController(x.w)
	_ = control.SetReadDeadline(expired) // without deadlines, do stops waiting
	if x.writing > 0 {
		_ = control.SetWriteDeadline(expired)
	}
}

// begin records the status, unless there is one. It refuses a success that may be incomplete.
func (x *exchange) begin(status int) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.begun && !x.broken && x.call.cutOff.Err() == nil {
		x.missing, x.evident = owed(status, x.w.Header())
		x.events = isEventStream(x.w.Header())
		x.begun = x.evident || x.call.ctx.Err() == nil
	}
	x.broken = x.broken || !x.begun
	return x.begun
}

// do runs an operation that may wait for the client, until the call is cut off.
func (x *exchange) do(count *int, running *sync.WaitGroup, op func() (int, error)) (int, error) {
	x.mu.Lock()
	*count++
	x.lastOp = time.Now()
	x.mu.Unlock()
	defer func() {
		x.mu.Lock()
		defer x.mu.Unlock()
		*count--
		x.broken = x.broken || x.call.cutOff.Err() != nil
	}()

	if x.call.cutOff.Err() != nil {
		return 0, errInterrupted
	}
	if x.deadlines {
		return op()
	}

	// Without deadlines nothing can interrupt op, so it gets a goroutine that can be left behind.
	var n int
	var err error
	panicked := make(chan any, 1)
	running.Go(func() {
		defer func() { panicked <- recover() }()
		n, err = op()
	})

	select {
	case p := <-panicked:
		if p != nil {
			panic(p) // of a middleware, which expects it in the handler's goroutine
		}
		return n, err
	case <-x.call.cutOff.Done():
		return 0, errInterrupted
	}
}

func (x *exchange) write(status int, op func() (int, error)) (int, error) {
	if informational := status < http.StatusOK && status != http.StatusSwitchingProtocols; !informational && !x.begin(status) {
		return 0, errInterrupted
	}
	n, err := x.do(&x.writing, &x.writes, op)
	x.mu.Lock()
	defer x.mu.Unlock()
	x.missing -= int64(n)
	return n, err
}

func (x *exchange) Header() http.Header {
	if !x.deadlines && x.call.cutOff.Err() != nil {
		return http.Header{} // an abandoned write may be using the real one
	}
	return x.w.Header()
}

func (x *exchange) Unwrap() http.ResponseWriter { return x.w }

func (x *exchange) WriteHeader(status int) {
	_, _ = x.write(status, func() (int, error) { x.w.WriteHeader(status); return 0, nil }) // a later write fails too
}

func (x *exchange) Write(p []byte) (int, error) {
	if !x.deadlines {
		p = bytes.Clone(p) // the write may outlast this call
	}
	return x.write(http.StatusOK, func() (int, error) { return x.w.Write(p) })
}

func (x *exchange) WriteString(s string) (int, error) {
	return x.write(http.StatusOK, func() (int, error) { return io.WriteString(x.w, s) })
}

// ReadFrom gives up sendfile, which could not be cut off without deadlines.
func (x *exchange) ReadFrom(r io.Reader) (int64, error) { return io.Copy(struct{ io.Writer }{x}, r) }

func (x *exchange) Flush() { _ = x.FlushError() } // a later write fails too

func (x *exchange) FlushError() error {
	_, err := x.write(http.StatusOK, func() (int, error) { return 0, http.NewResponseController(x.w).Flush() })
	x.noteFlush()
	return err
}

func (x *exchange) Push(target string, opts *http.PushOptions) error {
	if p, ok := x.w.(http.Pusher); ok {
		return p.Push(target, opts)
	}
	return http.ErrNotSupported
}

// CloseNotify is deprecated in net/http, but frameworks assert it without a check.
func (x *exchange) CloseNotify() <-chan bool {
	if n, ok := x.w.(interface{ CloseNotify() <-chan bool }); ok {
		return n.CloseNotify()
	}
	return nil
}

// Hijack returns a connection that is closed when the call is cut off, also after the handler has returned.
func (x *exchange) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	if x.call.ctx.Err() != nil {
		return nil, nil, errInterrupted
	}
	conn, buffers, err := http.NewResponseController(x.w).Hijack()
	if err != nil {
		return nil, nil, err
	}
	x.mu.Lock()
	x.hijacked = true
	x.mu.Unlock()
	return &hijackedConn{conn, context.AfterFunc(x.call.cutOff, func() {
		_ = conn.SetDeadline(expired) // closing a TLS connection can wait for the client
		_ = conn.Close()
	})}, buffers, nil
}

// hijackedConn lets the call forget a connection that its handler has closed.
type hijackedConn struct {
	net.Conn
	forget func() bool
}

// NetConn returns the server's connection.
func (c *hijackedConn) NetConn() net.Conn { return c.Conn }

func (c *hijackedConn) Close() error {
	c.forget()
	return c.Conn.Close()
}

func (c *hijackedConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return http.ErrNotSupported
}

// exchangeBody is the body of an exchange's request.
type exchangeBody struct {
	x    *exchange
	body io.ReadCloser
}

func (b *exchangeBody) Read(p []byte) (int, error) {
	if b.x.deadlines {
		return b.x.do(&b.x.reading, &b.x.reads, func() (int, error) { return b.body.Read(p) })
	}
	own := make([]byte, min(len(p), 32<<10)) // the read may outlast this call
	n, err := b.x.do(&b.x.reading, &b.x.reads, func() (int, error) { return b.body.Read(own) })
	return copy(p, own[:n]), err
}

// Close may wait for the rest of the body.
func (b *exchangeBody) Close() error {
	_, err := b.x.do(&b.x.reading, &b.x.reads, func() (int, error) { return 0, b.body.Close() })
	return err
}
