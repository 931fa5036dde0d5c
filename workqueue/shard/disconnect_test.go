package shard_test

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue/shard"
)

// requestWarnings counts the log lines about requests that have not reached an owner.
type requestWarnings struct{ atomic.Int64 }

func (w *requestWarnings) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "a request to the owner of its shard") {
		w.Add(1)
	}
	return len(line), nil
}

func TestAClientsDisconnectIsNotLoggedAsAFailureOfTheOwner(t *testing.T) {
	var warnings requestWarnings
	logged := nodetest.Configure(func(_ int, c *node.Config) { c.Logger = slog.New(slog.NewTextHandler(&warnings, nil)) })
	silent := roundTripper(func(r *http.Request) (*http.Response, error) {
		<-r.Context().Done()
		return nil, r.Context().Err()
	})

	inFleet(t, 2, shard.Config{Count: 1, Addr: webAddr(0), Transport: silent}, func(f *fleet) {
		front := f.open(1, f.cfg)
		disconnect := func() {
			ctx, cancel := context.WithCancel(f.Context())
			time.AfterFunc(100*time.Millisecond, cancel)
			statusOf(ctx, front, "/k", http.NotFound)
		}

		disconnect()
		require.Zero(f, warnings.Load(), "while the shard has no owner")
		f.start(0)
		pass(30 * time.Second)
		disconnect()
		require.Zero(f, warnings.Load(), "while the request is forwarded")

		ctx, cancel := context.WithTimeout(f.Context(), time.Second)
		defer cancel()
		statusOf(ctx, front, "/k", http.NotFound)
		require.EqualValues(f, 1, warnings.Load(), "an owner that is too slow is reported")
	}, logged)
}
