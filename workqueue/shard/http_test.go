package shard_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue/shard"
)

// servers delivers requests by port, and marks each hop.
type servers map[string]http.Handler

func (s servers) RoundTrip(r *http.Request) (*http.Response, error) {
	<-time.After(5 * time.Millisecond)
	if s[r.URL.Port()] == nil || r.URL.Hostname() == "" {
		return nil, io.ErrUnexpectedEOF
	}
	w, in := httptest.NewRecorder(), httptest.NewRequest(r.Method, r.URL.RequestURI(), r.Body)
	in.Header = r.Header.Clone()
	in.Header.Add("Hop", "1")
	s[r.URL.Port()].ServeHTTP(w, in)
	return w.Result(), nil
}

func TestRequestsReachTheOwnerInOneHopAlsoDuringMoves(t *testing.T) {
	network := servers{}
	inFleet(t, 3, shard.Config{Named: true, Transport: network}, func(f *fleet) {
		for i := range 3 {
			f.cfg.Addr = fmt.Sprint(":800", i)
			f.run(f.Context(), i)
			serve := func(w http.ResponseWriter, r *http.Request) {
				<-time.After(30 * time.Millisecond)
				assert.NoError(f, r.Context().Err())
				assert.LessOrEqual(f, len(r.Header["Hop"]), 1)
				assert.Equal(f, fmt.Sprint("n", i), f.placement()[shard.FromContext(r.Context()).Name()])
				_, _ = io.Copy(w, r.Body)
			}
			network[f.cfg.Addr[1:]] = http.StripPrefix("/t/", f.groups[i].Handler(func(r *http.Request) string { return r.URL.Path }, http.HandlerFunc(serve)))
		}
		post := func(i int, key, forwarded string) *httptest.ResponseRecorder {
			w, r := httptest.NewRecorder(), httptest.NewRequest("POST", "/t/"+key, strings.NewReader("body"))
			r.Header.Set("Clatter-Shard-Forwarded", forwarded)
			network[fmt.Sprint("800", i)].ServeHTTP(w, r)
			return w
		}
		require.NoError(f, f.groups[0].Add(f.Context(), "acme"))
		pass(time.Second)
		var requests sync.WaitGroup
		for i := range 300 {
			requests.Go(func() { assert.Equal(f, "body", post(i%3, "acme", "").Body.String()) })
			if pass(3 * time.Millisecond); i%100 == 10 {
				require.NoError(f, f.groups[0].Move(f.Context(), "acme", fmt.Sprint("n", (i/100+1)%3)))
			}
		}
		requests.Wait()
		require.Equal(f, 4, f.started()["acme"])

		require.Equal(f, http.StatusBadRequest, post(1, "", "").Code)
		require.Equal(f, http.StatusNotFound, post(1, "other", "").Code)
		require.Equal(f, http.StatusServiceUnavailable, post(1, "acme", "1").Code)
		delete(network, "8000")
		require.Equal(f, http.StatusBadGateway, post(1, "acme", "").Code)
	})
}
