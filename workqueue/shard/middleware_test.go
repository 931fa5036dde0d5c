package shard_test

import (
	"compress/gzip"
	"io"
	"net/http"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// overlapWriter counts the calls of Flush that begin during another.
type overlapWriter struct {
	http.ResponseWriter
	in, overlaps *atomic.Int32
}

func (w overlapWriter) Flush() {
	defer w.in.Add(-1)
	if w.in.Add(1) > 1 {
		w.overlaps.Add(1)
		return
	}
	for range 2000 {
		runtime.Gosched()
	}
	_ = http.NewResponseController(w.ResponseWriter).Flush()
}

func TestForwardedEventsFlushFromOneGoroutine(t *testing.T) {
	for _, kind := range []string{"text/plain", "text/event-stream"} {
		t.Run(kind, func(t *testing.T) {
			inFleet(t, 2, oneShard, func(f *fleet) {
				var overlaps atomic.Int32
				w := f.serve(func(next http.Handler) http.Handler {
					return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
						next.ServeHTTP(overlapWriter{w, new(atomic.Int32), &overlaps}, r)
					})
				}, func(w http.ResponseWriter, r *http.Request) {
					w.Header().Set("Content-Type", kind)
					_ = http.NewResponseController(w).Flush()
					pass(time.Millisecond)
					_, _ = io.WriteString(w, "data: x\n\n")
				})
				pass(time.Second)
				for i := range 40 {
					status, _, err := w.get(f.Context(), i%2, "/k")
					require.NoError(f, err)
					require.Equal(f, 200, status)
				}
				require.Zero(f, overlaps.Load(), "concurrent calls of Flush on one ResponseWriter")
			})
		})
	}
}

type gzipWriter struct {
	http.ResponseWriter
	z *gzip.Writer
}

func (w gzipWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
func (w gzipWriter) Write(p []byte) (int, error) {
	w.Header().Del("Content-Length")
	return w.z.Write(p)
}

func TestACompressedDownloadIsWholeOrFails(t *testing.T) {
	inFleet(t, 2, oneShard, func(f *fleet) {
		w := f.serve(func(next http.Handler) http.Handler {
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Encoding", "gzip")
				z := gzip.NewWriter(w)
				defer func() { _ = z.Close() }()
				next.ServeHTTP(gzipWriter{w, z}, r)
			})
		}, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Length", "10")
			_, _ = io.WriteString(w, "12345")
			<-r.Context().Done()
		})
		pass(time.Second)
		owner := 0
		if f.placement()["0"] == "n1" {
			owner = 1
		}
		time.AfterFunc(time.Second, func() { _ = f.groups[0].Resize(f.Context(), 2) })
		status, body, err := w.get(f.Context(), owner, "/k")
		require.False(f, err == nil && status == 200, "a clean 200 with %q, 5 of 10 bytes", body)
	})
}
