package shard_test

import (
	"compress/gzip"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// behind serves next on two nodes, with middleware around the group's Handler.
func behind(t *testing.T, middleware func(node int, next http.Handler) http.Handler, next http.HandlerFunc, test func(*fleet, *web)) {
	inFleet(t, 2, oneShard, func(f *fleet) {
		w := f.serve(direct, nil)
		pass(time.Second)
		for i := range 2 {
			w.listen(i, middleware(i, f.groups[i].Handler(pathKey, next)))
		}
		test(f, w)
	})
}

// upload posts a body, and returns the response with its body, which the transport has decompressed.
func upload(f *fleet, w *web, node int, header http.Header) (*http.Response, string) {
	f.Helper()
	r, err := http.NewRequestWithContext(f.Context(), http.MethodPost, "http://"+webAddr(node)+"/k", strings.NewReader("order"))
	require.NoError(f, err)
	r.Header = header
	res, err := w.RoundTrip(r)
	require.NoError(f, err)
	body, err := io.ReadAll(res.Body)
	require.NoError(f, err)
	require.NoError(f, res.Body.Close())
	return res, string(body)
}

// createOrder reads the body, which makes the server answer an Expect header.
func createOrder(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	w.WriteHeader(http.StatusCreated)
	_, _ = w.Write(body)
}

// firstStatus passes on only the first status, as many logging wrappers do.
type firstStatus struct {
	http.ResponseWriter
	written bool
}

func (w *firstStatus) WriteHeader(status int) {
	if !w.written {
		w.written = true
		w.ResponseWriter.WriteHeader(status)
	}
}

func TestAnUploadThatExpectsContinueGetsTheSameAnswerThroughEveryNode(t *testing.T) {
	behind(t, func(node int, next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Add("Via", webAddr(node))
			next.ServeHTTP(&firstStatus{ResponseWriter: w}, r)
		})
	}, createOrder, func(f *fleet, w *web) {
		for node := range 2 {
			res, body := upload(f, w, node, http.Header{"Expect": {"100-continue"}})
			require.Equal(f, http.StatusCreated, res.StatusCode)
			require.Contains(f, res.Header["Via"], webAddr(node))
			require.Equal(f, "order", body)
		}
	})
}

type gzipped struct {
	http.ResponseWriter
	zip *gzip.Writer
}

func (w gzipped) Write(b []byte) (int, error) { return w.zip.Write(b) }

func compress(_ int, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Accept-Encoding") == "gzip" {
			w.Header().Set("Content-Encoding", "gzip")
			zip := gzip.NewWriter(w)
			defer func() { _ = zip.Close() }()
			w = gzipped{w, zip}
		}
		next.ServeHTTP(w, r)
	})
}

func TestACompressedResponseIsWholeThroughEveryNode(t *testing.T) {
	behind(t, compress, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Hints") != "" {
			w.WriteHeader(http.StatusEarlyHints)
		}
		createOrder(w, r)
	}, func(f *fleet, w *web) {
		for _, header := range []http.Header{{}, {"Hints": {"1"}}} {
			for node := range 2 {
				_, body := upload(f, w, node, header)
				require.Equal(f, "order", body)
			}
		}
	})
}

// A handler that passed the mark on would make any other group refuse to forward the request.
func TestAHandlerDoesNotSeeTheMarkOfAForwardedRequest(t *testing.T) {
	behind(t, func(_ int, next http.Handler) http.Handler { return next }, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.Header.Get("Clatter-Shard-Forwarded"))
	}, func(f *fleet, w *web) {
		for node := range 2 {
			_, mark := upload(f, w, node, http.Header{})
			require.Empty(f, mark)
		}
	})
}
