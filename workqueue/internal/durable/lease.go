package durable

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/seam/callctx"
	"github.com/clatter-go/clatter/internal/seam/queuehost"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// claimLease keeps one claim session for all durable queues of this node that have the
// same Config.Lease, and opens the next one when it is lost.
//
// One session a node and not one a task: a keepalive renews all of its claims at once, and
// the death of the node returns all of them together.
type claimLease struct {
	engine *Engine
	ttl    time.Duration
	queues []*Queue // under Engine.mu

	refusal lastRefusal // of a session

	mu      sync.Mutex // guards what follows
	running bool
	closing bool
	current queuehost.Claimer // nil between sessions
	hands   map[string]*hand  // of the current session, by queue
	ends    *combiner[*hand]  // of the current session
}

// lease returns the lease of that length. Engine.mu is held.
func (e *Engine) lease(ttl time.Duration) *claimLease {
	l, ok := e.leases[ttl]
	if !ok {
		l = &claimLease{engine: e, ttl: ttl}
		e.leases[ttl] = l
	}
	return l
}

// join sees to it that the queue has a hand, or will have one with the next session.
func (l *claimLease) join(d *Queue) {
	l.mu.Lock()
	// No session yet: bind will make the hand as soon as there is one.
	if l.current == nil || l.hands[d.Name] != nil || d.unloaded.Load() {
		if !l.running && !l.closing {
			l.running = l.engine.Go(l.keep)
		}
		l.mu.Unlock()
		return
	}
	h := newHand(d, l.current, l.current.ID())
	h.combiner, l.hands[d.Name] = l.ends, h
	l.mu.Unlock()
	// Outside of the lock, because it asks for tasks.
	d.take(h)
}

// keep opens one session after the other until the engine ends or drains.
func (l *claimLease) keep() {
	e, said := l.engine, time.Time{}
	for pause := 50 * time.Millisecond; ; {
		// A bounded try, so that the log says now and then what is in the way.
		ctx, cancel := e.RequestContext(e.Ctx, 10*time.Second)
		c, err := e.Ledger.Open(callctx.WithWorkHeadroom(ctx), l.ttl)
		cancel()
		l.refusal.note(err)
		if err != nil {
			if !e.Sleep(pause) {
				return
			}
			if !errors.Is(err, consensus.ErrClosed) { // the node closes: so will we
				e.retries(&said, "no session to claim tasks under", err, "lease", l.ttl, "again", pause)
			}
			// 2 s at most: when the quorum is back, workers must not idle for longer than that.
			pause = min(2*pause, 2*time.Second)
			continue
		}
		pause = 50 * time.Millisecond
		// Closed meanwhile: the session holds no claim, and its end by expiry hurts nobody.
		if !l.bind(c) {
			return
		}
		select {
		case <-c.Context().Done():
		case <-e.Ctx.Done():
		}
		if l.unbind() {
			return
		}
		if cause := context.Cause(c.Context()); !errors.Is(cause, consensus.ErrClosed) {
			e.Log.Warn("the session that tasks were claimed under has ended", "lease", l.ttl, "cause", cause)
		}
	}
}

// bind gives every queue a hand under the new session. False: the lease was closed,
// and the session, which claims nothing, is left to expire.
func (l *claimLease) bind(c queuehost.Claimer) bool {
	// The listener comes first: as soon as current is set, join may ask for tasks. No task is
	// assigned to the session before that, and join adds a hand before it asks.
	c.Events(l.notice)
	l.mu.Lock()
	if l.closing {
		l.mu.Unlock()
		return false
	}
	l.current, l.hands = c, map[string]*hand{}
	l.ends = &combiner[*hand]{engine: l.engine, limit: finishSenders, send: l.engine.sendEnds}
	l.mu.Unlock()
	// The list is read after current is set, so a queue that is opened meanwhile is on it or finds the
	// session. The engine's lock is never taken under the lease's: open takes them in this order.
	l.engine.mu.Lock()
	queues := slices.Clone(l.queues)
	l.engine.mu.Unlock()
	for _, d := range queues {
		l.join(d)
	}
	return true
}

// unbind drops the hands of a session that has ended. True: there is to be no other one.
func (l *claimLease) unbind() bool {
	l.mu.Lock()
	// Taken away first, so that late notices find nothing.
	hands := l.hands
	l.current, l.hands = nil, nil
	over := l.closing
	l.mu.Unlock()
	for _, h := range hands {
		h.drop()
	}
	return over || l.engine.Ctx.Err() != nil
}

// notice takes what the ledger tells a session. It does not block.
func (l *claimLease) notice(ev command.Event) {
	l.engine.settingsChanged(ev)
	l.mu.Lock()
	h := l.hands[ev.Name]
	var all []*hand
	// Something may have been missed, and only the ledger knows what: all hands look.
	if ev.Kind == 0 {
		all = slices.Collect(maps.Values(l.hands))
	}
	l.mu.Unlock()
	for _, h := range all {
		h.recheck()
	}
	// A notice for an earlier session of ours. Its claims were given back when it ended.
	if h == nil || ev.Session != 0 && ev.Session != h.session {
		return
	}
	switch ev.Kind {
	case command.EventAssigned:
		var a command.Assignment
		if err := command.Decode(ev.Body, &a); err != nil {
			l.engine.Log.Warn("an assignment is malformed", "queue", ev.Name, "err", err)
			h.recheck()
			return
		}
		h.assigned(a)
	case command.EventCancel:
		h.revoke(command.TaskID(ev.N), ev.Token, queuetype.ErrCancelled)
	}
}

// close ends the session for good once all ends are reported. If ctx ends before,
// it is left to expire: closing it would hand back what is still running. The same goes for a
// session with the claim of a handler that has not returned, which claimed says.
func (l *claimLease) close(ctx context.Context, claimed bool) error {
	l.mu.Lock()
	l.closing = true
	c := l.current
	l.mu.Unlock()
	if c == nil {
		return nil
	}
	l.engine.mu.Lock()
	queues := slices.Clone(l.queues)
	l.engine.mu.Unlock()
	for _, d := range queues {
		// Only when every end is acknowledged may the session close: closing it would turn finished
		// tasks back into ready ones.
		reported := d.reported
		if claimed {
			reported = d.endsReported
		}
		if err := reported(ctx); err != nil {
			return fmt.Errorf("hand back the tasks of %q: %w", d.Name, err)
		}
	}
	if claimed {
		return nil
	}
	// Whoever leaves last has nobody to agree with. Once the lease is over nothing is left to hand back.
	limited, cancel := context.WithTimeout(ctx, l.ttl)
	defer cancel()
	l.mu.Lock()
	hands := slices.Collect(maps.Values(l.hands))
	l.mu.Unlock()
	unlicense(limited, c, hands)
	if err := c.Close(limited); err != nil && (ctx.Err() != nil || limited.Err() == nil) {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.current = nil
	return nil
}
