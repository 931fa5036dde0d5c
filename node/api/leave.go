package api

import (
	"context"
	"sync"
	"time"

	"github.com/clatter-go/clatter/node/internal/attach"
)

const drainPoll = 20 * time.Millisecond

// dismissCallers begins the drain before Leave does. It reports true once no session is left, and false if
// giveUp is closed first.
func (h *Handler) dismissCallers(giveUp <-chan struct{}) bool {
	h.stopServing()
	poll := time.NewTicker(drainPoll)
	defer poll.Stop()
	for open := h.sessions.all(); len(open) > 0; open = h.sessions.all() {
		for _, s := range open {
			s.windDown()
		}
		select {
		case <-poll.C:
		case <-giveUp:
			return false
		}
	}
	return true
}

// drain closes each session once its caller relies on nothing. Sessions are renewed up to the last
// call of the plan, and their tasks are interrupted together with those of the node's handlers.
func (h *Handler) drain(ctx context.Context, plan attach.Plan) {
	h.plan.Store(&plan)
	h.stopServing()
	poll := time.NewTicker(drainPoll)
	defer poll.Stop()
	for open := h.sessions.all(); len(open) > 0; open = h.sessions.all() {
		if plan.GiveUp.Err() != nil || ctx.Err() != nil {
			h.abandon(ctx, open)
			return
		}
		for _, s := range open {
			s.worker.stop(plan.Interrupt)
			s.windDown()
		}
		<-poll.C
	}
}

// abandon leaves to expire the sessions on which callers may still rely, and waits for the others to close.
func (h *Handler) abandon(ctx context.Context, open []*callerSession) {
	var wg sync.WaitGroup
	for _, s := range open {
		wg.Go(func() {
			if s.ctx.Err() == nil {
				s.worker.abandon(ctx)
				return
			}
			select {
			case <-s.closed:
			case <-ctx.Done():
			}
		})
	}
	wg.Wait()
	if left := len(h.sessions.all()); left > 0 {
		h.log.Warn("the node leaves while API callers have sessions: what they hold stays taken until those expire; use a TTL below the time that Leave has",
			"sessions", left)
	}
}

// leave closes the session of the calls that name none. It holds nothing.
func (h *Handler) leave(ctx context.Context) {
	if len(h.sessions.all()) == 0 {
		_ = h.keeper.Release(ctx, true) // after an error it expires
	}
}

// leaseEnd returns when a lease that is renewed now ends. While the node leaves, that is at the last call
// at the latest, so that it can hand over what its callers have.
func (h *Handler) leaseEnd(now time.Time, ttl time.Duration) time.Time {
	plan := h.plan.Load()
	if plan == nil {
		return now.Add(ttl)
	}
	if plan.LastCall.Err() != nil {
		return now
	}
	lastCall, _ := plan.LastCall.Deadline()
	return earlier(now.Add(ttl), lastCall)
}

// windDown ends the session unless its caller may rely on a hold, a task or a key. Like a handler, a
// caller can take locks for as long as it has a task.
func (s *callerSession) windDown() {
	s.mu.Lock()
	defer s.mu.Unlock()
	needed, working := s.ephemeral, false
	for _, e := range s.grants.live {
		_, isService := e.grant.(registration)
		_, isTask := e.grant.(*reservation)
		needed, working = needed || !isService, working || isTask
	}
	if !working {
		s.stopLocking()
	}
	if !needed {
		s.end(errNodeLeft)
	}
}
