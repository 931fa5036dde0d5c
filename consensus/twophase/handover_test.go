package twophase_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/twophase"
)

func TestAnotherNodeFinishesWhatTheRecovererCannot(t *testing.T) {
	t.Parallel()
	inBubble(t, 2, func(t *testing.T, r *rig) {
		lacking := newProcess(t, r.Node(0), "pay", map[string]*bank{"a": r.a})
		for fault, p := range map[string]*process{"before list b": r.procs[0], "before commit b": r.procs[0], "no participant b": lacking} {
			p.on(failAt(fault))
			r.procs[1].leave(t, true)
			stopFirst := p.recover(t)
			time.Sleep(interval)
			stopSecond := r.procs[1].recover(t)
			within(t, 10*time.Second, fault, func() bool { return r.prepared()+r.records(1) == 0 })
			stopFirst()
			stopSecond()
		}
		require.Equal(t, 3, r.moved())
	})
}

func TestACallThatIgnoresItsContextHoldsUpNeitherDoNorRecovery(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, r *rig) {
		p := r.procs[0]
		var calls atomic.Int32
		p.on(func(_ context.Context, point string) error {
			if point == "before commit b" && calls.Add(1) <= 2 {
				select {
				case <-t.Context().Done():
				case <-time.After(time.Minute):
				}
			}
			return nil
		})
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		require.ErrorIs(t, p.transfer(ctx, nil), twophase.ErrPending)
		p.recover(t)
		within(t, 15*time.Second, "it is committed", func() bool { return r.prepared() == 0 })
		require.Equal(t, 1, r.moved())
	})
}
