package shard_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/shard"
)

// working answers after the duration in its path, unless its context ends. A query is the content type of a stream.
func working(w http.ResponseWriter, r *http.Request) {
	if r.URL.RawQuery != "" {
		w.Header().Set("Content-Type", r.URL.RawQuery)
		w.(http.Flusher).Flush()
	}
	d, _ := time.ParseDuration(pathKey(r))
	select {
	case <-time.After(d):
		_, _ = io.WriteString(w, "done")
	case <-r.Context().Done():
	}
}

// begin starts a request to working, and reports later whether it has succeeded.
func (f *fleet) begin(w *web, node int, path string) <-chan bool {
	succeeded := make(chan bool, 1)
	f.runs.Go(func() {
		status, body, err := w.get(f.Context(), node, path)
		succeeded <- err == nil && status == http.StatusOK && body == "done"
	})
	pass(100 * time.Millisecond)
	return succeeded
}

func (f *fleet) leaveWithin(d time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	return f.Node(0).Leave(ctx)
}

func TestAHandOverLetsRequestsFinishAndNewOnesWait(t *testing.T) {
	testsize.Large(t)
	for name, handOver := range map[string]func(f *fleet) error{
		"leave":  func(f *fleet) error { return f.leaveWithin(20 * time.Second) },
		"resize": func(f *fleet) error { return f.groups[0].Resize(f.Context(), 4) },
		"move":   func(f *fleet) error { return f.groups[0].Move(f.Context(), "0", "n1") },
		"close":  func(f *fleet) error { f.groups[0].Close(); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, 3, oneShard, func(f *fleet) {
				w := f.serve(direct, working)
				local, forwarded := f.begin(w, 0, "/2s"), f.begin(w, 1, "/9s")
				f.started()
				f.runs.Go(func() { assert.NoError(f, handOver(f)) })
				pass(time.Second)
				later := f.begin(w, 1, "/0s")
				pass(7 * time.Second)
				assert.Empty(f, f.started(), "a shard has started beside a request for its keys")
				require.Equal(f, []bool{true, true, true}, []bool{<-local, <-forwarded, <-later})
			})
		})
	}
}

func TestARequestThatNeverEndsDelaysAMoveForALimitedTime(t *testing.T) {
	testsize.Large(t)
	for path, limit := range map[string]time.Duration{"/1h": 30 * time.Second, "/1h?text/plain": 4 * time.Second, "/1h?text/event-stream": time.Second} {
		t.Run(limit.String(), func(t *testing.T) {
			inFleet(t, 2, oneShard, func(f *fleet) {
				w := f.serve(direct, working)
				endless := f.begin(w, 1, path)
				require.NoError(f, f.groups[0].Move(f.Context(), "0", "n1"))
				pass(200 * time.Millisecond)
				later := f.begin(w, 0, "/0s")
				pass(limit - 500*time.Millisecond)
				f.requireCounts(1, 0)
				pass(time.Second)
				f.requireCounts(0, 1)
				require.Equal(f, []bool{false, true}, []bool{<-endless, <-later})
			})
		})
	}
}

// runEndlessTask makes a Leave of n0 spend all the time that it has for task handlers.
func (f *fleet) runEndlessTask() {
	q, err := workqueue.Open[int](f.Node(0), "jobs", workqueue.Config{})
	require.NoError(f, err)
	require.NoError(f, errOf(q.Submit(f.Context(), 1)))
	f.runs.Go(func() {
		_ = q.Handle(f.Context(), func(ctx context.Context, _ *workqueue.Task[int]) error { <-ctx.Done(); return ctx.Err() }, workqueue.Workers{})
	})
	pass(time.Second)
}

func TestRequestsFinishAfterTasksHaveUsedUpTheTimeOfALeave(t *testing.T) {
	testsize.Medium(t)
	inFleet(t, 3, oneShard, func(f *fleet) {
		w := f.serve(direct, working)
		f.runEndlessTask()
		f.runs.Go(func() { assert.NoError(f, f.leaveWithin(20*time.Second)) })
		pass(9500 * time.Millisecond)
		require.True(f, <-f.begin(w, 1, "/2s"))
	})
}

func TestARequestThatNeverEndsDoesNotFailAShortLeave(t *testing.T) {
	testsize.Medium(t)
	for name, prepare := range map[string]func(*fleet){"idle": func(*fleet) {}, "with a task": (*fleet).runEndlessTask} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, 3, oneShard, func(f *fleet) {
				w := f.serve(direct, working)
				prepare(f)
				endless := f.begin(w, 1, "/1h")
				require.NoError(f, f.leaveWithin(4*time.Second))
				require.False(f, <-endless)
				pass(time.Second)
				f.requireCounts(0, 1)
			})
		})
	}
}

func TestALostLeaseEndsADrain(t *testing.T) {
	testsize.Medium(t)
	inFleet(t, 3, oneShard, func(f *fleet) {
		w := f.serve(direct, working)
		slow := f.begin(w, 0, "/25s")
		require.NoError(f, f.groups[0].Move(f.Context(), "0", "n1"))
		pass(2 * time.Second)
		f.Isolate(0)
		pass(20 * time.Second)
		f.requireCounts(0, 1)
		require.False(f, <-slow)
	})
}

func TestAForwardedBodyIsNotReadAfterItsEnd(t *testing.T) {
	body := &struct{ io.Reader }{strings.NewReader("order")}
	late := roundTripper(func(r *http.Request) (*http.Response, error) {
		_, _ = io.Copy(io.Discard, r.Body)
		body.Reader = iotest.ErrReader(http.ErrBodyReadAfterClose)
		return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, errOf(io.Copy(io.Discard, r.Body))
	})
	inFleet(t, 2, shard.Config{Count: 1, Addr: ":8000", Transport: late}, func(f *fleet) {
		f.start(1)
		res := httptest.NewRecorder()
		f.open(0, f.cfg).Handler(pathKey, http.NotFoundHandler()).ServeHTTP(res, httptest.NewRequest(http.MethodPost, "/key", body))
		require.Equal(f, http.StatusOK, res.Code)
	})
}
