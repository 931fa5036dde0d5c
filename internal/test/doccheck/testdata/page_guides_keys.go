package page

import (
	"context"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
)

func TestStatementsSucceed(t *testing.T) { runStatements(t, nil) }

func TestWatchLoopKeepsFollowing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var seen guarded[map[string]string]
		c := startLoop(t, func(ctx context.Context, n *node.Node) error { return watchConfig(ctx, n, seen.set) })
		put := func(key, value string) {
			_, err := c.Node(1).KV("config/").Put(t.Context(), key, []byte(value))
			require.NoError(t, err)
		}
		sees := func(what string, want map[string]string) {
			c.await(what, func() bool { return seen.get() != nil && maps.Equal(seen.get(), want) })
		}
		sees("the empty store", map[string]string{})
		put("a", "1")
		restore := c.backUp()
		put("a", "2")
		put("b", "2")
		sees("two writes", map[string]string{"a": "2", "b": "2"})
		restore()
		sees("the restored keys only", map[string]string{"a": "1"})
		c.loseQuorum(func() {})
		put("c", "3")
		_, err := c.Node(1).KV("config/").Delete(t.Context(), "a")
		require.NoError(t, err)
		sees("changes after a lost quorum", map[string]string{"c": "3"})
		c.cancel()
		require.NoError(t, c.result())
	})
}

func TestWatchLoopStops(t *testing.T) {
	requireStops(t, func(ctx context.Context, n *node.Node) error {
		return watchConfig(ctx, n, func(map[string]string) {})
	})
}

func registerAPI(ctx context.Context, n *node.Node) error { return register(ctx, n, "10.0.0.1:80") }

func TestRegistrationComesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startLoop(t, registerAPI)
		var last kv.Rev
		registersAgain := func(after string) {
			time.Sleep(time.Minute) // long enough for the previous session's key to expire
			entry, err := c.Node(1).KV("api/").Get(t.Context(), "n0")
			require.NoError(t, err, after)
			require.Greater(t, entry.Rev, last, after)
			last = entry.Rev
		}
		registersAgain("the start")
		c.backUp()()
		registersAgain("a restore")
		c.loseQuorum(func() {})
		registersAgain("a lost quorum")
		c.cancel()
		require.NoError(t, c.result())
		_, err := c.Node(1).KV("api/").Get(t.Context(), "n0")
		require.ErrorIs(t, err, kv.ErrNotFound)
	})
}

func TestRegistrationStops(t *testing.T) { requireStops(t, registerAPI) }
