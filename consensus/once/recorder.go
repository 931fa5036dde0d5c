package once

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"
)

// errIncomplete marks a response that may describe unfinished work. It is never stored.
var errIncomplete = errors.New("the handler did not complete its response")

// recorder is the ResponseWriter of the wrapped handler. It buffers the response and decides
// whether the handler completed it: an http.Handler has no result that says so.
type recorder struct {
	answer
	ctx *watchedContext

	confirmed bool // a status from 201 to 299 was chosen after the context had ended
	upgraded  bool // the handler asked for the connection itself
}

func (r *recorder) Header() http.Header { return r.Fields }

func (r *recorder) WriteHeader(status int) {
	r.upgraded = r.upgraded || status == http.StatusSwitchingProtocols
	if r.Status != 0 || status < 200 { // an informational status is not the response
		return
	}
	r.Status = status
	// 200 confirms nothing: frameworks write it for a handler that has written nothing.
	r.confirmed = status > http.StatusOK && status < 300 && ended(r.ctx.Context)
}

func (r *recorder) Write(b []byte) (int, error) {
	r.WriteHeader(http.StatusOK)
	r.Body = append(r.Body, b...)
	return len(b), nil
}

// FlushError succeeds without sending anything, because a handler whose flush fails stops
// in the middle of its response.
func (r *recorder) FlushError() error {
	r.WriteHeader(http.StatusOK)
	return nil
}

// Hijack always fails: what is written to a raw connection cannot be replayed.
func (r *recorder) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	r.upgraded = true
	return nil, nil, fmt.Errorf("hijack a request with an %s: %w", KeyHeader, http.ErrNotSupported)
}

// result returns the response after the handler has returned, and an error if it must not be stored.
func (r *recorder) result(method string) (answer, error) {
	if r.upgraded && r.Status == 0 {
		return plainText(http.StatusNotImplemented, "a request with an "+KeyHeader+" cannot switch protocols"), errIncomplete
	}
	if r.interrupted() || r.truncated(method) {
		if r.Status >= 400 {
			return r.answer, errIncomplete
		}
		return interruptedAnswer(), errIncomplete
	}
	r.WriteHeader(http.StatusOK)
	if passes(r.Status) {
		return r.answer, errPassing
	}
	return r.answer, nil
}

// interrupted reports whether the end of the context may have cut the handler short.
func (r *recorder) interrupted() bool {
	return ended(r.ctx.Context) && (r.Status == 0 || (r.ctx.watched.Load() && !r.confirmed))
}

// truncated reports whether the body is shorter than the handler declared.
func (r *recorder) truncated(method string) bool {
	if method == http.MethodHead || r.Status == http.StatusNoContent || r.Status == http.StatusNotModified {
		return false
	}
	declared, err := strconv.Atoi(r.Fields.Get("Content-Length"))
	return err == nil && len(r.Body) < declared
}

func interruptedAnswer() answer {
	return plainText(http.StatusServiceUnavailable, "the request was interrupted: send it again with the same key")
}

func plainText(status int, text string) answer {
	return answer{Status: status, Fields: http.Header{"Content-Type": {"text/plain; charset=utf-8"}}, Body: []byte(text + "\n")}
}

// watchedContext records whether its user could have learned that it ended. A handler that
// could not was not interrupted, and discarding its response would repeat finished work.
type watchedContext struct {
	context.Context
	watched atomic.Bool
}

func (c *watchedContext) Done() <-chan struct{} {
	c.watched.Store(true)
	return c.Context.Done()
}

func (c *watchedContext) Err() error {
	err := c.Context.Err()
	if err != nil {
		c.watched.Store(true)
	}
	return err
}

func (c *watchedContext) Deadline() (time.Time, bool) {
	deadline, ok := c.Context.Deadline()
	if ok {
		c.watched.Store(true)
	}
	return deadline, ok
}
