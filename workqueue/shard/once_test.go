package shard_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/once"
)

func TestAnIdempotentRequestOutlastsItsClientButNotItsShard(t *testing.T) {
	inFleet(t, 2, oneShard, func(f *fleet) {
		f.start(0)
		pass(time.Second)
		contexts := make(chan context.Context, 1)
		h := f.groups[0].Handler(pathKey, once.Handler(f.Node(0), func(*http.Request) string { return "" }, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			contexts <- r.Context()
			<-r.Context().Done()
		})))
		ctx, disconnect := context.WithCancel(f.Context())
		r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/k", nil)
		r.Header.Set(once.KeyHeader, "k")
		f.runs.Go(func() { h.ServeHTTP(httptest.NewRecorder(), r) })

		served := <-contexts
		disconnect()
		pass(time.Second)
		require.NoError(f, served.Err())

		f.start(1)
		pass(time.Second)
		require.NoError(f, f.groups[0].Move(f.Context(), "0", "n1"))
		pass(35 * time.Second) // a hand-over gives requests 30 s
		require.Error(f, served.Err())
	})
}
