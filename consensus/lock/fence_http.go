package lock

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
)

// TokenHeader is the header by which a client of [FenceHandler] shows the token of its
// hold, in decimal: req.Header.Set(lock.TokenHeader, fmt.Sprint(h.Token())).
const TokenHeader = "Clatter-Token"

// FenceHandler lets through to next who shows a token in the header Clatter-Token that is
// not stale. It holds the fence until next has returned, so that no smaller token is at
// work beside a larger one, and answers by itself:
//
//   - 400 if the header is missing or no token, or the resource has no valid name,
//   - 412 if a later holder was here before,
//   - 503 if the fence cannot tell, or the request ended while it waited; nothing has happened.
//
// All that is behind next is one resource, "http": one lock protects it. Where requests
// concern resources with locks of their own, [ByResource] says which.
func FenceHandler(f Fence, next http.Handler) http.Handler {
	resource := func(*http.Request) string { return "http" }
	if h, ok := next.(byResource); ok {
		next, resource = h.Handler, h.name
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if f == nil || next == nil || resource == nil {
			http.Error(w, "FenceHandler was made without a fence, a handler or a function for names", http.StatusInternalServerError)
			return
		}
		shown := r.Header.Get(TokenHeader)
		t, err := strconv.ParseUint(shown, 10, 64)
		if err != nil {
			http.Error(w, fmt.Sprintf("the header %s must have the token of a hold, not %s", TokenHeader, display.Quote(shown)), http.StatusBadRequest)
			return
		}
		served := false
		err = f.Run(r.Context(), resource(r), Token(t), func(ctx context.Context) error {
			served = true
			next.ServeHTTP(w, r.WithContext(ctx))
			return nil
		})
		if err != nil && !served {
			http.Error(w, err.Error(), refusal(err))
		}
	})
}

// refusal is the status of a request that did not reach its handler. A stale token is
// 412: to repeat the request is of no use. 503 may be repeated.
func refusal(err error) int {
	switch {
	case errors.Is(err, ErrStaleToken):
		return http.StatusPreconditionFailed
	case errors.Is(err, consensus.ErrInvalid):
		return http.StatusBadRequest
	}
	return http.StatusServiceUnavailable
}

type byResource struct {
	http.Handler
	name func(*http.Request) string
}

// ByResource returns next for use in [FenceHandler] alone, which then fences each request at
// the resource that name returns. It is what the lock protects and not merely the path: whoever
// writes to /orders/7 and to /orders/7/lines under one lock must meet one fence.
func ByResource(next http.Handler, name func(*http.Request) string) http.Handler {
	return byResource{next, name}
}
