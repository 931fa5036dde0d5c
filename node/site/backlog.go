package site

import (
	"context"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/flow"
	"github.com/clatter-go/clatter/internal/outcome"
)

const (
	backlogTime  = time.Second
	backlogBytes = 16 << 20
	// lateRenewal is how long a renewal is unanswered before the next ones take a stream of their own.
	lateRenewal = 400 * time.Millisecond
)

// backlog holds a link's calls back while as many are in flight as the site answers in about a second,
// or as a session has room for. It has a gate for writes and tasks, one for lock requests and one for
// reads, which work as those of the node's own cluster do. client.mu guards it.
type backlog struct {
	writes, locks, reads gate
	places               flow.Places
	answerSize           int // of recent reads

	releases  []*call          // that wait behind held writes, in order
	abandoned map[uint64]*call // that keep their room until the gateway has ended them
	epoch     time.Time
}

type gate = flow.Gate[*call]

func newBacklog() backlog {
	return backlog{
		writes: flow.NewGate[*call](backlogTime, backlogBytes), locks: flow.NewGate[*call](backlogTime, backlogBytes),
		reads: flow.NewGate[*call](0, backlogBytes), abandoned: map[uint64]*call{}, epoch: time.Now(),
	}
}

// gateOf returns the gate of k, or nil if it never waits for room.
func (b *backlog) gateOf(k *call) *gate {
	switch {
	case k.kind != frameDo:
		return &b.reads
	case k.bulk():
		return &b.writes
	case k.op.Urgent() || flow.Releases(k.op):
		return nil
	}
	return &b.locks
}

// enqueue queues k for the writer. client.mu is held.
func (l *link) enqueue(k *call) {
	b := &l.backlog
	switch g := b.gateOf(k); {
	case g != nil:
		k.held = g.Push(k, k.order(), k.made.Sub(b.epoch))
	case flow.Releases(k.op) && b.mustWait(k):
		b.releases = append(b.releases, k)
	default:
		l.queue = append(l.queue, k)
	}
	l.ready.Notify()
}

func (k *call) bulk() bool { return k.kind == frameDo && flow.LineOf(k.op, k.size) != flow.Prompt }

// order keeps a command that has its sequence from being overtaken.
func (k *call) order() flow.Order {
	if k.kind == frameDo && k.body != nil {
		return flow.NeverOvertaken
	}
	return flow.AnyOrder
}

// mustWait reports whether the release k must stay behind a held write (protocol 38), and remembers that
// write, so that the queue is searched again only when it has left.
func (b *backlog) mustWait(k *call) bool {
	if k.behind != nil && k.behind.held != nil {
		return true
	}

	k.behind = nil
	for w := range b.writes.All() {
		if w.id < k.id && k.follows(w) {
			k.behind = w
		}
	}
	return k.behind != nil
}

// follows reports whether the release k must stay behind the write w, which has not been sent on this link.
func (k *call) follows(w *call) bool {
	if w.unsure {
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
	switch {
	case k.decoded:
	case k.body == nil:
		k.named = flow.HoldsOf(&k.unsigned)
	default:
		k.named = flow.Holds(k.body)
	}
	k.decoded = true
	return k.named
}

// next returns the call to write now, or nil. client.mu is held.
func (l *link) next() (k *call) {
	if len(l.queue) > 0 {
		k, l.queue[0], l.queue = l.queue[0], nil, l.queue[1:]
		return k
	}

	b := &l.backlog
	now := time.Since(b.epoch)
	for _, g := range [...]*gate{&b.locks, &b.reads, &b.writes} {
		if w := g.Next(now); w != nil && b.pass(g, w.Call, now) {
			return w.Call
		}
	}

	if i := slices.IndexFunc(b.releases, func(k *call) bool { return !b.mustWait(k) }); i >= 0 {
		k = b.releases[i]
		b.releases = slices.Delete(b.releases, i, i+1)
	}
	return k
}

// pass takes k out of its gate if there is room for it.
func (b *backlog) pass(g *gate, k *call, now time.Duration) bool {
	size := k.size
	if k.kind != frameDo {
		size += b.answerSize
	} else if !b.places.Allow(g.Parcels(), b.writes.Parcels()+b.locks.Parcels(), now) {
		return false
	}
	if !g.Fits(size, now) {
		return false
	}

	g.Remove(k.held)
	k.held, k.parcel = nil, g.Send(size, now)
	return true
}

// ended takes a call out of the backlog after its answer, or after its caller has left. client.mu is held.
func (l *link) ended(k *call, answered bool) {
	if l == nil {
		return
	}
	b := &l.backlog
	g, now := b.gateOf(k), time.Since(b.epoch)

	switch {
	case k.held != nil:
		g.Remove(k.held)
		k.held = nil
	case k.parcel == flow.Parcel{}:
		b.releases = slices.DeleteFunc(b.releases, func(r *call) bool { return r == k })
	case answered:
		b.answered(k, &k.result, true, now)
	case l.endsCancelled:
		g.Abandon(k.made.Sub(b.epoch), now)
		b.abandoned[k.id], k.late = k, outcome.ExpectLate(k.err)
	default: // no answer may come, and one would have taken at least until now
		g.Abandon(k.made.Sub(b.epoch), now)
		g.Done(k.parcel, false, now)
	}
	l.wake()
}

// endedLate frees the room of an abandoned call when f, its last frame, arrives. client.mu is held.
func (l *link) endedLate(k *call, f frame, res *command.Result) {
	b := &l.backlog
	delete(b.abandoned, k.id)
	k.late.End(f.answers())

	if now := time.Since(b.epoch); f.answers() {
		b.answered(k, res, false, now)
	} else {
		b.gateOf(k).Drop(k.parcel, now)
	}
	l.wake()
}

// answered frees the room of a call. wanted says that its caller is still waiting.
func (b *backlog) answered(k *call, res *command.Result, wanted bool, now time.Duration) {
	b.gateOf(k).Done(k.parcel, wanted, now)
	if k.kind == frameDo {
		b.places.Answered(res, now)
	} else {
		b.answerSize += (len(res.Body) - b.answerSize) / 8
	}
}

// wake lets the writer look for room, if a call waits for it. client.mu is held.
func (l *link) wake() {
	if b := &l.backlog; b.writes.Waiting()+b.locks.Waiting()+b.reads.Waiting()+len(b.releases) > 0 {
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
