package shard

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/lease"
)

// Before an orderly hand-over ends a function, its requests get time to finish. Nobody serves new requests
// for the shard meanwhile, so a request that may never end gets less.
const (
	requestWait = 30 * time.Second // the default of workqueue.Workers.Drain
	clientWait  = 4 * time.Second  // for one read or write, and for a flushed response of unknown length
	streamWait  = time.Second      // for a hijacked connection and for server-sent events
	lastWait    = 3 * time.Second  // see runner.callContext

	drainCheck = 50 * time.Millisecond
)

// drain admits no more requests to c, and waits for those that can be expected to finish.
func (r *runner) drain(c *call) {
	began := time.Now()
	until := func(limit time.Duration) (unfinished bool) {
		return c.awaitRequests(c.ctx, began.Add(limit), func(x *exchange) bool { return x.mayFinish(began) })
	}
	if until(streamWait) { // most hand-overs are faster, and need not write the member's record
		r.w.countDraining(1)
		defer r.w.countDraining(-1)
		until(requestWait)
	}
}

func (w *worker) countDraining(n int64) {
	w.draining.Add(n)
	w.troubled.notify()
}

// isDraining reports whether a member keeps a shard for the sake of its requests.
func (s *state) isDraining() bool {
	for _, m := range s.members {
		if m.Draining {
			return true
		}
	}
	return false
}

// awaitRequests closes the call, and waits until ctx ends or no request is awaited. It reports whether
// the deadline came first.
func (c *call) awaitRequests(ctx context.Context, deadline time.Time, awaited func(*exchange) bool) bool {
	for idle := c.close(); time.Now().Before(deadline); {
		select {
		case <-idle:
			return false
		case <-ctx.Done():
			return false
		case <-time.After(drainCheck):
		}
		if !c.hasRequest(awaited) {
			return false
		}
	}
	return true
}

// callContext returns the context for a call under a hold whose context is held. It ends with held, with
// one exception. If task handlers have used up the time of a Leave, that stops the hold before a drain
// has begun. The cluster still keeps the lock then, so requests get lastWait of what time is left.
func (r *runner) callContext(held context.Context, s *Shard) (context.Context, context.CancelFunc) {
	held = context.WithValue(held, shardKey{}, s)
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(held))
	stop := context.AfterFunc(held, func() {
		defer cancel(context.Cause(held))
		c := r.call.Load()
		if c == nil || c.isClosed() || !errors.Is(context.Cause(held), consensus.ErrClosed) {
			return
		}
		c.awaitRequests(r.term.session.Context(), time.Now().Add(lastWait), func(x *exchange) bool {
			select {
			case <-r.w.keeper.Refusing(false, ""): // Leave cannot wait any longer
				return false
			default:
				return lease.GuardOf(s.Guard()).Token != 0 && x.isWorking()
			}
		})
	})
	return ctx, func() { stop(); cancel(context.Cause(held)) }
}

// mayFinish reports whether a drain that began at the given time should still wait for the request.
func (x *exchange) mayFinish(began time.Time) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	switch {
	case time.Since(began) < streamWait:
		return true
	case x.hijacked || x.events || x.blockedFor() >= clientWait:
		return false
	}
	return x.streaming.IsZero() || min(time.Since(began), time.Since(x.streaming)) < clientWait
}

// isWorking reports whether the handler neither streams nor waits for its client.
func (x *exchange) isWorking() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return !x.hijacked && x.streaming.IsZero() && x.blockedFor() < drainCheck
}

// blockedFor returns how long the handler has been waiting for its client. x.mu is held.
func (x *exchange) blockedFor() time.Duration {
	if x.reading+x.writing == 0 {
		return 0
	}
	return time.Since(x.lastOp)
}

// noteFlush records that a response of unknown length has become a stream.
func (x *exchange) noteFlush() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.evident && x.streaming.IsZero() {
		x.streaming = time.Now()
	}
}

func isEventStream(h http.Header) bool {
	return strings.HasPrefix(h.Get("Content-Type"), "text/event-stream")
}
