package page

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node"
)

func TestStatementsSucceed(t *testing.T) { runStatements(t, nil) }

func TestTheLoopFollowsTheRunningMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running guarded[int]
		c := startLoop(t, func(ctx context.Context, n *node.Node) error {
			return followMembers(ctx, n, func(addrs map[string]string) { running.set(len(addrs)) })
		})
		expect := func(when string, want int) {
			c.await("the members "+when, func() bool { return running.get() == want })
		}
		expect("at the start", 3)
		c.Crash(1)
		expect("after a crash", 2)
		c.Restart(1)
		expect("after a restart", 3)
		require.NoError(t, c.Node(2).Leave(t.Context()))
		expect("after Leave", 2)
		require.NoError(t, c.Node(0).Close())
		require.ErrorIs(t, c.result(), membership.ErrClosed)
	})
}
