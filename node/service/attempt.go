package service

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"
)

// attempt observes one request to one instance, to tell how far it got and whose fault a failure is.
type attempt struct {
	ctx    context.Context
	upload *upload // nil without a body

	connecting atomic.Bool // the request has passed validation and middleware
	sent       atomic.Bool // the instance may have received it
	malformed  atomic.Bool // its header could not be encoded
}

// newAttempt returns the request to send in place of req. It takes over body.
func newAttempt(req *http.Request, body io.ReadCloser) (*attempt, *http.Request) {
	a := &attempt{ctx: req.Context()}
	out := req.Clone(httptrace.WithClientTrace(a.ctx, &httptrace.ClientTrace{
		GetConn:      func(string) { a.connecting.Store(true) },
		WroteHeaders: func() { a.sent.Store(true) },
		WroteRequest: func(w httptrace.WroteRequestInfo) {
			a.malformed.Store(w.Err != nil && !a.sent.Load() && !isNetworkError(w.Err))
		},
	}))
	if hasContent(body) {
		a.upload = &upload{ctx: a.ctx, body: body, length: req.ContentLength}
		out.Body = a.upload
	}
	return a, out
}

func hasContent(body io.ReadCloser) bool { return body != nil && body != http.NoBody }

func isNetworkError(err error) bool {
	_, is := errors.AsType[net.Error](err)
	return is || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// verdict turns an error of the request into the argument of Pick's done.
func (a *attempt) verdict(err error) error {
	deadline, limited := a.ctx.Deadline()
	switch {
	case a.malformed.Load() || (a.upload != nil && a.upload.broken.Load()):
		return errNotUsed
	case limited && time.Until(deadline) <= 0: // http.Client.Timeout may act before the context does
		if a.upload != nil && a.upload.reading.Load() {
			return errNotUsed
		}
		return errTimedOut
	case a.ctx.Err() != nil, !a.connecting.Load() && !a.sent.Load() && !isNetworkError(err):
		return errNotUsed
	}
	return err
}

// mayMoveOn reports whether another instance may get the request after this verdict. A dial error
// alone does not prove that: net/http dials again if a reused connection breaks under a request.
func (a *attempt) mayMoveOn(verdict error) bool {
	op, ok := errors.AsType[*net.OpError](verdict)
	return ok && op.Op == "dial" && !a.sent.Load()
}

// upload is the body of one attempt. It notes the caller's faults, and delays closing a body that
// was not read until it is known that no other attempt needs it.
type upload struct {
	ctx     context.Context
	body    io.ReadCloser
	length  int64 // as declared, if positive
	reading atomic.Bool
	broken  atomic.Bool

	mu        sync.Mutex
	read      int64
	committed bool // body belongs to this attempt
	closed    bool
}

func (u *upload) Read(p []byte) (int, error) {
	u.mu.Lock()
	closed := u.closed
	u.committed = u.committed || !closed
	u.mu.Unlock()
	if closed {
		return 0, http.ErrBodyReadAfterClose
	}
	u.reading.Store(true)
	defer u.reading.Store(false)
	n, err := u.body.Read(p)

	u.mu.Lock()
	defer u.mu.Unlock()
	u.read += int64(n)
	ended := errors.Is(err, io.EOF)
	wrongLength := u.length > 0 && (u.read > u.length || (ended && u.read < u.length))
	if u.ctx.Err() != nil || (!u.closed && (wrongLength || (err != nil && !ended))) {
		u.broken.Store(true)
	}
	return n, err
}

func (u *upload) Close() error {
	u.mu.Lock()
	due := u.committed && !u.closed
	u.closed = true
	u.mu.Unlock()
	if due {
		return u.body.Close()
	}
	return nil
}

// commit leaves the body to this attempt. u may be nil.
func (u *upload) commit() {
	if u == nil {
		return
	}
	u.mu.Lock()
	due := u.closed && !u.committed
	u.committed = true
	u.mu.Unlock()
	if due {
		_ = u.body.Close() // it was not read
	}
}

// reclaim returns the body for the next attempt, or nil if it has been read. u may be nil.
func (u *upload) reclaim() io.ReadCloser {
	if u == nil {
		return nil
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.committed {
		return nil
	}
	u.closed = true
	return u.body
}

// track calls done when the response body fails or is closed. The body of a 101 response stays writable.
func (a *attempt) track(body io.ReadCloser, done func(error)) io.ReadCloser {
	if body == nil {
		done(nil)
		return nil
	}
	tracked := &trackedBody{body: body, attempt: a, done: done}
	if w, ok := body.(io.Writer); ok {
		return struct {
			*trackedBody
			io.Writer
		}{tracked, w}
	}
	return tracked
}

type trackedBody struct {
	body    io.ReadCloser
	attempt *attempt
	done    func(error)
	ended   atomic.Bool
}

func (b *trackedBody) Read(p []byte) (int, error) {
	n, err := b.body.Read(p)
	if err != nil && !errors.Is(err, io.EOF) && !b.ended.Swap(true) {
		verdict := b.attempt.verdict(err)
		if errors.Is(verdict, errTimedOut) {
			verdict = errStreamTimedOut
		}
		b.done(verdict)
	}
	return n, err
}

func (b *trackedBody) Close() error {
	if !b.ended.Swap(true) {
		b.done(nil)
	}
	return b.body.Close()
}
