package api

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/internal/lease"
	"github.com/clatter-go/clatter/internal/wait"
)

// The callers of the API outlive a lone node in memory, although their sessions are the node's own. This file applies
// the rule of command.Forgetful to them.

// promisable returns how much of a lease that ends at deadline this node can promise.
func (h *Handler) promisable(deadline time.Time) time.Time {
	if h.host.Forgetful {
		return earlier(deadline, time.Now().Add(lease.ForgetfulTTL))
	}
	return deadline
}

// outwaitEarlierProcess returns when the session may take holds. The request would wait for that too, but against
// the caller's limit for the wait.
func (s *callerSession) outwaitEarlierProcess(ctx context.Context) error {
	if left := s.cluster.UntilHolds(); left > 0 && !wait.Sleep(ctx, left) {
		return context.Cause(ctx)
	}
	return nil
}
