package twophase_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

// abandonDecision runs a transfer whose caller leaves while the decision is in flight. It calls
// sending just before the decision is sent.
func abandonDecision(t *testing.T, p *process, sending func()) error {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	p.on(func(_ context.Context, point string) error {
		if point == "before decision" {
			sending()
			time.AfterFunc(time.Millisecond, cancel)
		}
		return nil
	})
	return p.transfer(ctx, nil)
}

func TestACallerThatLeavesDuringTheDecisionLeavesNoBranchPrepared(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inBubble(t, 3, func(t *testing.T, r *rig) {
		_, follower, _ := r.roles()
		err := abandonDecision(t, r.procs[follower], func() {})
		require.Equal(t, 1, r.moved())
		require.NoError(t, err)
	}, nodetest.Links(memnet.Rule{Delay: time.Millisecond}))
}

func TestACallerThatLeavesDuringAStallWaitsOnlyBrieflyForTheDecision(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inBubble(t, 3, func(t *testing.T, r *rig) {
		leader, follower, other := r.roles()
		began := time.Now()
		err := abandonDecision(t, r.procs[follower], func() {
			r.Pause(leader, 4*time.Second)
			r.Pause(other, 4*time.Second)
		})
		require.ErrorIs(t, err, consensus.ErrUnknown)
		require.ErrorIs(t, err, context.Canceled)
		require.Less(t, time.Since(began), 3*time.Second)

		_, err = consensus.Retry[struct{}](t.Context(), err)
		require.NotErrorIs(t, err, consensus.ErrUnknown)
		require.Equal(t, err == nil, r.moved() == 1)
	}, nodetest.Links(memnet.Rule{Delay: time.Millisecond}))
}
