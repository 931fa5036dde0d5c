package nodetest_test

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/bugtest"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestTheDataOutlivesACommandThatPanicsOnEveryReplica(t *testing.T) {
	testsize.Large(t)
	const marker, keys = "makes the machine panic", 100
	fixBug := bugtest.Inject(marker)
	defer fixBug()
	synctest.Test(t, func(t *testing.T) {
		var log logtest.Buffer
		c := nodetest.New(t, 3, loggingTo(&log), shortLogs())
		for i := range keys { // the replay starts from a snapshot
			write(t, c.Node(0), fmt.Sprint("k", i), "v")
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		_, err := c.Node(0).KV("").Put(ctx, "fatal", []byte(marker))
		require.Error(t, err)

		for i := range 3 {
			page := httptest.NewRecorder()
			c.Node(i).Handler().ServeHTTP(page, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/readyz", nil))
			require.Equal(t, http.StatusServiceUnavailable, page.Code)
			require.Regexp(t, `a bug in clatter .* log entry \d+ \(txn\).* a restart will not help.* see node.Recover`, page.Body.String())
		}
		require.Regexp(t, `index=\d+ operation=txn .*stack="bugtest.init`, log.String())
		require.NotContains(t, log.String(), marker)
		require.NotContains(t, log.String(), "disk")
		c.Crash(0, 1, 2)

		var backup bytes.Buffer
		from, err := recovered(t, c.Disk(0), "/data", &backup)
		require.NoError(t, err)
		require.NotNil(t, from.LeftOut)
		require.Equal(t, from.Index+1, from.LeftOut.First)
		require.GreaterOrEqual(t, from.LeftOut.Last, from.LeftOut.First)
		require.Positive(t, from.LeftOut.Commands["txn"])
		require.Contains(t, log.String(), fmt.Sprintf("index=%d operation=txn", from.LeftOut.First))

		requireKeys := func(n *node.Node) {
			for i := range keys {
				require.Equal(t, "v", read(t, n, fmt.Sprint("k", i)))
			}
		}
		fresh := nodetest.Single(t)
		require.NoError(t, fresh.Admin().Restore(limited(t), &backup))
		requireKeys(fresh)
		_, err = fresh.KV("").Get(limited(t), "fatal")
		require.ErrorIs(t, err, kv.ErrNotFound)

		fixBug()
		c.Restart(0, 1, 2)
		requireKeys(c.Node(0))
		require.Equal(t, marker, read(t, c.Node(0), "fatal"))
	})
}
