package once

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/ingress"
)

// A body is in memory before the wrapped handler can refuse its sender. So a Handler keeps at most
// maxLargeBodies above smallBody that the wrapped handler has not yet received.
const (
	smallBody      = 32 << 10
	maxLargeBodies = 128

	// bodyWait is shorter than ingress.PieceTime. Waiting requests can fill the window of an HTTP/2
	// connection, and must give up before those that are being read do.
	bodyWait = 10 * time.Second
)

// bodySlots has a token for each large body.
type bodySlots chan struct{}

// read returns the body of r. The caller must call release, also after an error, and may repeat that.
func (s bodySlots) read(w http.ResponseWriter, r *http.Request) (body []byte, release func(), err error) {
	release = func() {}
	timed, stop := ingress.Body(w, r)
	defer stop()
	limited := http.MaxBytesReader(w, timed, maxRequest)
	if body, err = io.ReadAll(io.LimitReader(limited, smallBody)); err != nil || len(body) < smallBody {
		return body, release, err
	}
	select {
	case s <- struct{}{}:
	case <-time.After(bodyWait):
		return nil, release, consensus.ErrOverloaded
	case <-r.Context().Done():
		return nil, release, r.Context().Err()
	}
	body, err = io.ReadAll(io.MultiReader(bytes.NewReader(body), limited))
	return body, sync.OnceFunc(func() { <-s }), err
}

func refuseBody(w http.ResponseWriter, err error) {
	switch _, tooLarge := errors.AsType[*http.MaxBytesError](err); {
	case tooLarge:
		http.Error(w, err.Error(), http.StatusRequestEntityTooLarge)
	case errors.Is(err, consensus.ErrOverloaded):
		refuse(w, err)
	default:
		http.Error(w, "the request body could not be read", http.StatusBadRequest)
	}
}
