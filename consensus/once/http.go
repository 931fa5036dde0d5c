package once

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/clatter-go/clatter/consensus/lock"
)

// KeyHeader is the header that names a request, so that it can be sent again
// (draft-ietf-httpapi-idempotency-key-header).
const KeyHeader = "Idempotency-Key"

const maxRequest = 1 << 20 // bytes of a body that comes with a key

// errPassing reports an answer that is not kept, because the next one may be another.
var errPassing = errors.New("the answer may be another next time")

// passes reports whether a status tells of the moment and not of the request: the server was at
// fault, or somebody was too early, too often or not alone.
func passes(status int) bool {
	switch status {
	case http.StatusRequestTimeout, http.StatusConflict, http.StatusPreconditionFailed, http.StatusTooEarly, http.StatusTooManyRequests:
		return true
	}
	return status >= 500
}

// Handler answers a request that comes again as it was answered before, without asking next.
// Requests without a [KeyHeader] go to next as they are.
//
// caller names who asks, such as the account that the request was signed in with: the keys of
// one caller are no business of another. nil: all share their keys.
//
// Answers: 409 while the first request is being served, 422 for a key that came with another
// method, path or body, 413 for a body of more than 1 MiB, 503 without a quorum. What next
// answers with 408, 409, 412, 425, 429 or from 500 on is passed on and not kept, and so is an answer of
// more than 1 MiB: the request is served anew when it comes again.
func Handler(c Client, caller func(*http.Request) string, next http.Handler, opts ...Option) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c == nil || next == nil {
			http.Error(w, "once.Handler was made without a client or a handler", http.StatusInternalServerError)
			return
		}
		name := r.Header.Get(KeyHeader)
		if name == "" {
			next.ServeHTTP(w, r)
			return
		}
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxRequest))
		if err != nil {
			http.Error(w, err.Error(), http.StatusRequestEntityTooLarge)
			return
		}
		who := ""
		if caller != nil {
			who = caller(r)
		}
		all := append([]Option{NoWait(), Input(fmt.Appendf(nil, "%s %q %s", r.Method, r.URL, body))}, opts...)
		a, _, err := Do(r.Context(), c, requestKey(who, name), func(ctx context.Context, _ lock.Token) (answer, error) {
			return serve(ctx, next, r, body)
		}, all...)
		if a.Status == 0 {
			refuse(w, err)
			return
		}
		a.write(w)
	})
}

// requestKey is short whatever the client sends, and tells callers apart whatever their names are.
func requestKey(who, name string) string {
	return fmt.Sprintf("http/%x", sha256.Sum256(fmt.Appendf(nil, "%q %q", who, name)))
}

// refuse answers for next. Who asks is a stranger: what is in err of nodes and names is not for him.
func refuse(w http.ResponseWriter, err error) {
	switch {
	case errors.Is(err, ErrInProgress):
		http.Error(w, "the first request with this key is being served", http.StatusConflict)
	case errors.Is(err, ErrKeyReused):
		http.Error(w, "this key came with another request", http.StatusUnprocessableEntity)
	default:
		http.Error(w, "it is not known whether this request was served before: send it again", http.StatusServiceUnavailable)
	}
}

func serve(ctx context.Context, next http.Handler, r *http.Request, body []byte) (answer, error) {
	r = r.Clone(ctx)
	r.Body = io.NopCloser(bytes.NewReader(body))
	a := answer{Fields: http.Header{}}
	next.ServeHTTP(&a, r)
	a.WriteHeader(http.StatusOK) // unless it has said something else
	if passes(a.Status) {
		return a, errPassing
	}
	return a, nil
}

// answer is what next has said; it is a ResponseWriter that keeps.
type answer struct {
	Status int         `msgpack:"s"`
	Fields http.Header `msgpack:"h"`
	Body   []byte      `msgpack:"b"`
}

func (a *answer) Header() http.Header { return a.Fields }

func (a *answer) WriteHeader(status int) {
	if a.Status == 0 && status >= 200 { // what comes before is no answer yet
		a.Status = status
	}
}

func (a *answer) Write(b []byte) (int, error) {
	a.WriteHeader(http.StatusOK)
	a.Body = append(a.Body, b...)
	return len(b), nil
}

func (a *answer) write(w http.ResponseWriter) {
	for name, values := range a.Fields {
		w.Header()[name] = values
	}
	w.WriteHeader(a.Status)
	_, _ = w.Write(a.Body) // who has gone away asks again
}
