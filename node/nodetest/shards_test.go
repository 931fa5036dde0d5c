package nodetest_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/ui"
	"github.com/clatter-go/clatter/workqueue/shard"
)

// runShards runs a group until the test ends. Its functions return failure, or ignore their context if that is nil.
func runShards(t *testing.T, n *node.Node, name string, cfg shard.Config, failure error) *shard.Group {
	g, err := shard.Open(n, name, cfg)
	require.NoError(t, err)
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = g.Run(t.Context(), func(context.Context, *shard.Shard) error { // it ends with the test
			if failure == nil {
				<-t.Context().Done()
			}
			return failure
		})
	}()
	t.Cleanup(func() { <-done })
	<-time.After(time.Second)
	return g
}

func TestDoctorAndTheDashboardReportShardsWithoutListingTheirLocks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.New(t, 1).Node(0)
		runShards(t, n, "healthy", shard.Config{Count: 120}, nil)
		require.NotContains(t, diagnosed(t, n), "shard")
		runShards(t, n, "stuck", shard.Config{Count: 1, StuckAfter: time.Second}, nil).Close()
		runShards(t, n, "broken", shard.Config{Count: 3, MaxPerNode: 2}, errors.New("bad password"))
		<-time.After(2 * time.Second)
		require.Regexp(t, "(?s)shards_stuck: .*shards_waiting: .* 1 shard .*shards_failing: .*bad password", diagnosed(t, n))

		dashboard := ui.Handler(n, ui.Config{})
		get := func(view string) string {
			w := httptest.NewRecorder()
			name, query, _ := strings.Cut(view, "?")
			dashboard.ServeHTTP(w, localRequest(t.Context(), ui.Link("/_clatter/api/"+name)+"&"+query))
			require.Equal(t, http.StatusOK, w.Code)
			return w.Body.String()
		}
		require.NoError(t, errorOf(n.LockAll(t.Context(), []string{"accounts", "orders"})))
		require.Regexp(t, "accounts.*orders", get("locks"))
		require.NotContains(t, get("locks"), shard.Prefix)
		require.Contains(t, get("locks?prefix="+shard.Prefix), "healthy/0")
		require.Contains(t, get("shardgroup?name=healthy&after=9"), `"next":"59"`)
		require.NotContains(t, get("shards")+get("shardgroup?name=broken"), "password")
	})
}
