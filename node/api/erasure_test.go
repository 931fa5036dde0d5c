package api_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
)

func TestAnIdleWatchSurvivesErasure(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitErasureSeconds, 10))
		watch := c.unread(1, "Watch", `{"prefix":"users/"}`, alreadyReading())[0]
		c.ok("Put", `{"key":"users/a"}`)
		c.ok("Delete", `{"key":"users/a"}`)
		synctest.Sleep(30 * time.Second)

		c.ok("Put", `{"key":"users/b"}`)
		synctest.Sleep(time.Second)
		require.Equal(t, []string{"users/a", "users/a", "users/b"}, watch.keys())
	})
}
