package matrix

import (
	"context"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
)

func init() {
	for _, l := range []answerLimit{
		{node.LimitSessionAnswers, 100, 100, 1},
		{node.LimitSessionAnswerBytes, 1 << 20, 1, kv.MaxValue},
		{node.LimitAnswerBytes, 16 << 20, 16, kv.MaxValue},
	} {
		column(condition{name: "full_" + string(l.name), run: l.reach})
	}
}

// An answerLimit is a limit on unacknowledged results, with the number and size of those that fill it.
type answerLimit struct {
	name        node.Limit
	value       int64
	calls, size int
}

// reach abandons calls before their answers arrive. The cluster keeps those until Retry fetches them.
func (l answerLimit) reach(c *cell) {
	c.startAll()
	c.warmUp()
	c.allow(slices.Concat(refusals, timeouts)...)
	c.must(c.admin().SetLimit(c.ctx(), node.LimitSessionAnswerBytes, 1<<30))
	c.must(c.admin().SetLimit(c.ctx(), l.name, l.value))
	store, ctx, value := c.a.node.KV("ballast/"), c.ctx(), make([]byte, l.size)
	c.must(errOf(c.core.node.KV("ballast/").Put(ctx, "value", value)))
	c.must(errOf(store.Put(ctx, "session", nil)))

	unknown := make([]error, l.calls)
	for i := range unknown {
		brief, cancel := context.WithTimeout(ctx, fastLink.Delay)
		_, unknown[i] = store.Swap(brief, "value", nil, kv.OnceKey("ballast")) // each repeat gets the first result
		cancel()
		require.ErrorIs(c.t, unknown[i], consensus.ErrUnknown)
	}
	c.must(pause(ctx, 10*time.Millisecond))
	require.True(c.t, usage(c, l.name).Full, "the limit is not reached")
	workAtLimit(c, l.name, nil)
	for _, err := range unknown {
		c.must(except(errOf(consensus.Retry[kv.Entry](c.ctx(), err)), refusals...))
	}
}
