package site

import (
	"context"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/flow"
)

const (
	backlogTime  = time.Second
	backlogBytes = 16 << 20
	// lateRenewal is how long a renewal is unanswered before the next ones take a stream of their own.
	lateRenewal = 400 * time.Millisecond
)

// backlog holds a link's writes and task commands back while as many are in flight as the site
// answers in about a second. Other calls overtake them. client.mu guards it.
type backlog struct {
	window flow.Window
	held   []*call // in order
	epoch  time.Time
}

func newBacklog() backlog {
	return backlog{window: flow.Window{Target: backlogTime, Max: backlogBytes}, epoch: time.Now()}
}

// enqueue queues k for the writer. client.mu is held.
func (l *link) enqueue(k *call) {
	if k.bulk() || (flow.Releases(k.op) && slices.ContainsFunc(l.backlog.held, k.follows)) {
		l.backlog.held = append(l.backlog.held, k)
	} else {
		l.queue = append(l.queue, k)
	}
	l.ready.Notify()
}

func (k *call) bulk() bool { return k.kind == frameDo && flow.LineOf(k.op, len(k.body)) != flow.Prompt }

// follows reports whether the release k must stay behind the held write w (protocol 38). A held write
// that was given up is never sent.
func (k *call) follows(w *call) bool {
	switch {
	case w.ended || !w.bulk():
		return false
	case w.unsure:
		return true
	}
	ended := flow.Ends(k.session, k.holds())
	for scope := range flow.Needs(w.session, w.holds()) {
		if scope == ended {
			return true
		}
	}
	return false
}

func (k *call) holds() []command.HoldRef {
	if !k.decoded {
		k.decoded, k.named = true, flow.Holds(k.body)
	}
	return k.named
}

// next returns the call to write now, or nil. client.mu is held.
func (l *link) next() (k *call) {
	if len(l.queue) > 0 {
		k, l.queue[0], l.queue = l.queue[0], nil, l.queue[1:]
		return k
	}
	b := &l.backlog
	if len(b.held) == 0 {
		return nil
	}
	if k = b.held[0]; !k.ended && k.bulk() {
		now := time.Since(b.epoch)
		if len(k.body) > b.window.Free(now) && b.window.Parcels() > 0 {
			return nil
		}
		k.parcel = b.window.Send(len(k.body), now)
	}
	b.held[0], b.held = nil, b.held[1:]
	return k
}

// ended frees the room of a call. The time of one that was given up says nothing. client.mu is held.
func (l *link) ended(k *call, answered bool) {
	if l == nil {
		return
	}
	b := &l.backlog
	switch now := time.Since(b.epoch); {
	case k.parcel == flow.Parcel{}:
		if !answered && !k.written && k.bulk() { // it must not keep its memory behind a call that cannot pass
			b.held = slices.DeleteFunc(b.held, func(w *call) bool { return w == k })
		}
	case answered:
		b.window.Done(k.parcel, now)
	default:
		b.window.Drop(k.parcel, now)
	}
	if len(b.held) > 0 {
		l.ready.Notify()
	}
}

// renewer returns the client that sends the next renewal. While an earlier one is late, that is a
// client with its own stream, on which no large answer or watch event stands before the answer.
func (c *client) renewer() *client {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range c.calls {
		if k.began.IsZero() || c.link == nil || time.Since(k.began) < lateRenewal {
			continue
		}
		if c.aside == nil {
			c.aside = newClient(c.site, c.dir)
			c.aside.wiring.Hooks = c.wiring.Hooks
			c.aside.genesis.Store(c.Genesis())
			context.AfterFunc(c.ctx, func() { c.aside.stop(context.Cause(c.ctx)) })
		}
		return c.aside
	}
	return c
}
