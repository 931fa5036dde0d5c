package ui

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/ingress"
	"github.com/clatter-go/clatter/internal/test/kit/ingresstest"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestTheDashboardDropsAClientThatStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := Handler(nodetest.Single(t), Config{Authorize: func(*http.Request, Permission) error { return nil }})
		var ended atomic.Int32
		pipes := ingresstest.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			h.ServeHTTP(w, r)
			ended.Add(1)
		}))
		pipes.Send("GET /_clatter/app.js HTTP/1.1\r\nHost: a\r\n\r\n")
		pipes.Send("POST /_clatter/action/queue.pause HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nContent-Length: 9\r\n\r\n{")
		time.Sleep(time.Second)
		require.Zero(t, ended.Load())
		time.Sleep(ingress.PieceTime)
		require.EqualValues(t, 2, ended.Load())
	})
}

func TestViewsBeyondTheLimitWaitForTheirTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := Handler(nodetest.Single(t), Config{}).(*dashboard)
		var running atomic.Int32
		proceed := make(chan struct{})
		slow := func(*dashboard, context.Context, request) (any, error) {
			running.Add(1)
			<-proceed
			return nil, nil
		}
		var wg sync.WaitGroup
		for range maxViews + 5 {
			wg.Go(func() {
				send(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = d.readView(r, slow) }), http.MethodGet, "/", "")
			})
		}
		time.Sleep(2 * viewTimeout)
		require.EqualValues(t, maxViews, running.Load())
		close(proceed)
		wg.Wait()
		require.EqualValues(t, maxViews+5, running.Load())
	})
}
