package matrix

import (
	"context"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/lease"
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

// reach fills the limit with answers that the cluster keeps for Retry. A session gives its own up to
// make room, so only the limit for all sessions may refuse a call.
func (l answerLimit) reach(c *cell) {
	c.startAll()
	c.warmUp()
	lost := []error{consensus.ErrOutcomeLost}
	if l.name == node.LimitAnswerBytes {
		c.allow(slices.Concat(refusals, timeouts)...)
		lost = nil
	}

	c.must(c.admin().SetLimit(c.ctx(), node.LimitSessionAnswerBytes, 1<<30))
	unknown := l.loseAnswers(c)
	require.GreaterOrEqual(c.t, usage(c, l.name).Used, l.value, "the limit is not reached")
	c.must(c.admin().SetLimit(c.ctx(), l.name, l.value))

	workAtLimit(c, l.name, nil)
	for _, err := range unknown {
		c.must(except(errOf(consensus.Retry[command.Result](c.ctx(), err)), lost...))
	}
}

// loseAnswers abandons swaps in the session of node a. They have reserved sequences, so the node ignores
// their answers, as if those had been lost with the link.
func (l answerLimit) loseAnswers(c *cell) []error {
	ctx, value := c.ctx(), make([]byte, l.size)
	hold, err := c.a.node.Mutex("ballast").Lock(ctx)
	c.must(err)
	s := lease.GuardOf(hold.Guard()).Session
	c.must(hold.Unlock(ctx))

	swap := command.Txn{Ops: []command.KeyOp{{Kind: command.KeyPut, Key: "ballast/value", WantOld: true}}}
	unknown := make([]error, l.calls)
	for i := range unknown {
		if i == 0 || l.size > 1 {
			c.must(errOf(c.core.node.KV("ballast/").Put(ctx, "value", value)))
		}
		brief, cancel := context.WithTimeout(ctx, fastLink.Delay)
		_, unknown[i] = s.DoAt(brief, s.Sequence(), command.OpTxn, &swap)
		cancel()
		require.ErrorIs(c.t, unknown[i], consensus.ErrUnknown)
		c.must(pause(ctx, 10*time.Millisecond))
	}
	return unknown
}
