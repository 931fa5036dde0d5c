package once_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// cancelledAfterASecond returns the context of a request. A nil cause is what net/http gives for a disconnect.
func cancelledAfterASecond(ctx context.Context, cause error) context.Context {
	ctx, cancel := context.WithCancelCause(ctx)
	time.AfterFunc(time.Second, func() { cancel(cause) })
	return ctx
}

func payInTwoSeconds(w http.ResponseWriter, r *http.Request) {
	select {
	case <-time.After(2 * time.Second):
		_, _ = io.WriteString(w, "paid")
	case <-r.Context().Done():
	}
}

func TestARequestWhoseClientHasGoneFinishesAndIsReplayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		again := func(http.ResponseWriter, *http.Request) { t.Error("it ran twice") }
		go post(cancelledAfterASecond(t.Context(), nil), n, payInTwoSeconds)

		time.Sleep(1500 * time.Millisecond)
		require.Equal(t, http.StatusConflict, post(t.Context(), n, again).Code)
		time.Sleep(time.Second)
		require.Equal(t, "paid", post(t.Context(), n, again).Body.String())
	})
}

func TestADisconnectUnderHTTP3MayHaveAnyCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		ctx := cancelledAfterASecond(t.Context(), errors.New("stream 0 canceled by remote"))
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodPost, "/pay", nil)
		r.ProtoMajor = 3
		r.Header.Set(once.KeyHeader, "k")
		once.Handler(n, func(*http.Request) string { return "" }, http.HandlerFunc(payInTwoSeconds)).ServeHTTP(w, r)
		require.Equal(t, "paid", w.Body.String())
	})
}

func TestAHungHandlerIsStoppedWhenItsTimeOrItsRightHasEnded(t *testing.T) {
	shutdown := errors.New("the server shuts down")
	for name, c := range map[string]struct {
		request func(*testing.T, *node.Node) context.Context
		after   time.Duration
		cause   error
	}{
		"a minute after the disconnect": {func(t *testing.T, _ *node.Node) context.Context {
			return cancelledAfterASecond(t.Context(), nil)
		}, 61 * time.Second, context.Canceled},
		"deadline": {func(t *testing.T, _ *node.Node) context.Context {
			return forOneSecond(t)
		}, time.Second, context.DeadlineExceeded},
		"another cause": {func(t *testing.T, _ *node.Node) context.Context {
			return cancelledAfterASecond(t.Context(), shutdown)
		}, time.Second, shutdown},
		"deadline after the disconnect": {func(t *testing.T, _ *node.Node) context.Context {
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			t.Cleanup(cancel)
			return cancelledAfterASecond(ctx, nil)
		}, 3 * time.Second, context.DeadlineExceeded},
		"Leave after the disconnect": {func(t *testing.T, n *node.Node) context.Context {
			time.AfterFunc(3*time.Second, func() { _ = n.Leave(context.Background()) })
			return cancelledAfterASecond(t.Context(), nil)
		}, 13 * time.Second, consensus.ErrClosed},
		"an outer lock ends after the disconnect": {func(t *testing.T, n *node.Node) context.Context {
			h, err := n.Mutex("outer").Lock(t.Context())
			require.NoError(t, err)
			time.AfterFunc(3*time.Second, func() { _ = h.Unlock(t.Context()) })
			return cancelledAfterASecond(h.Context(), nil)
		}, 3 * time.Second, lock.ErrReleased},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := nodetest.Single(t)
				ctx, began := c.request(t, n), time.Now()
				w := post(ctx, n, func(_ http.ResponseWriter, r *http.Request) {
					<-r.Context().Done()
					require.ErrorIs(t, context.Cause(r.Context()), c.cause)
					require.WithinDuration(t, began.Add(c.after), time.Now(), 100*time.Millisecond)
				})
				require.Equal(t, http.StatusServiceUnavailable, w.Code)
				if !errors.Is(c.cause, consensus.ErrClosed) {
					requireRetryRuns(t, n)
				}
			})
		})
	}
}

func TestARequestWhoseClientHasGoneBeforeDoesNotBegin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		w := post(ctx, n, func(http.ResponseWriter, *http.Request) { t.Error("it ran") })
		require.Equal(t, http.StatusServiceUnavailable, w.Code)
		time.Sleep(time.Second)
		requireRetryRuns(t, n)
	})
}
