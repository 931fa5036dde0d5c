package api

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/internal/wait"
)

// A lone node in memory and without a store forgets its holds when it restarts, while the callers go on. So it
// promises a hold only for a short time, and grants none until what an earlier process has promised is over.

// forgetfulValidity is more than twice the interval at which the clients renew.
const forgetfulValidity = 5 * time.Second

// promisable returns how much of a lease that ends at deadline this node can promise.
func (h *Handler) promisable(deadline time.Time) time.Time {
	if h.host.Forgetful {
		return earlier(deadline, time.Now().Add(forgetfulValidity))
	}
	return deadline
}

// outwaitEarlierProcess returns when no caller relies on a hold from before this node's start. It allows for clock
// rates that differ by a tenth.
func (h *Handler) outwaitEarlierProcess(ctx context.Context) error {
	left := time.Until(h.host.Started.Add(forgetfulValidity + forgetfulValidity/10))
	if h.host.Forgetful && left > 0 && !wait.Sleep(ctx, left) {
		return context.Cause(ctx)
	}
	return nil
}
