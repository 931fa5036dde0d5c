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
	backlogTime = time.Second
	// lateRenewal is how long a renewal is unanswered before the next ones take a stream of their own.
	lateRenewal = 400 * time.Millisecond
)

// backlog holds a link's calls back. Writes and tasks share a gate, and releases wait outside the gates.
// client.mu guards it.
type backlog struct {
	flow.Backlog[*call]

	releases  []*call          // that wait behind held writes, in order
	abandoned map[uint64]*call // that keep their room until the gateway has ended them
	epoch     time.Time
}

func newBacklog() backlog {
	b := backlog{abandoned: map[uint64]*call{}, epoch: time.Now()}
	b.Reset(backlogTime)
	return b
}

// gate returns the line of the gate in which k takes room, if it does.
func (k *call) gate() flow.Line {
	switch {
	case k.kind != frameDo:
		return flow.Reads
	case k.bulk():
		return flow.Writes
	}
	return flow.Prompt
}

// takesRoom is false for the calls that keep a lease or give something back.
func (k *call) takesRoom() bool {
	return k.gate() != flow.Prompt || (!k.op.Urgent() && !flow.Releases(k.op))
}

// enqueue queues k for the writer. client.mu is held.
func (l *link) enqueue(k *call) {
	b := &l.backlog
	switch line := k.gate(); {
	case k.takesRoom():
		k.held = b.Gate(line).Push(k, flow.OrderOf(line, k.body != nil), k.made.Sub(b.epoch))
	case flow.Releases(k.op) && b.mustWait(k):
		b.releases = append(b.releases, k)
	default:
		l.queue = append(l.queue, k)
	}
	l.ready.Notify()
}

func (k *call) bulk() bool { return k.kind == frameDo && flow.LineOf(k.op, k.size) != flow.Prompt }

// mustWait reports whether the release k must stay behind a held write (protocol 38), and remembers that
// write, so that the queue is searched again only when it has left.
func (b *backlog) mustWait(k *call) bool {
	if k.behind != nil && k.behind.held != nil {
		return true
	}

	k.behind = nil
	for w := range b.Gate(flow.Writes).All() {
		if w.id < k.id && (w.unsure || k.subject().Follows(w.subject())) {
			k.behind = w
		}
	}
	return k.behind != nil
}

func (k *call) subject() *flow.Subject { return k.named.Of(&k.unsigned, k.body) }

// next returns the call to write now, or nil. client.mu is held.
func (l *link) next() (k *call) {
	if len(l.queue) > 0 {
		k, l.queue[0], l.queue = l.queue[0], nil, l.queue[1:]
		return k
	}

	b := &l.backlog
	now := time.Since(b.epoch)
	for _, line := range [...]flow.Line{flow.Prompt, flow.Reads, flow.Writes} {
		g := b.Gate(line)
		w := g.Next(now)
		if w == nil {
			continue
		}
		if parcel, fits := b.Pass(line, w.Call.size, now); fits {
			g.Remove(w)
			w.Call.held, w.Call.parcel = nil, parcel
			return w.Call
		}
	}

	if i := slices.IndexFunc(b.releases, func(k *call) bool { return !b.mustWait(k) }); i >= 0 {
		k = b.releases[i]
		b.releases = slices.Delete(b.releases, i, i+1)
	}
	return k
}

// ended takes a call out of the backlog after its answer, or after its caller has left. client.mu is held.
func (l *link) ended(k *call, answered bool) {
	if l == nil {
		return
	}
	b := &l.backlog
	g, now := b.Gate(k.gate()), time.Since(b.epoch)

	switch {
	case k.held != nil:
		g.Remove(k.held)
		k.held = nil
	case k.parcel == flow.Parcel{}:
		b.releases = slices.DeleteFunc(b.releases, func(r *call) bool { return r == k })
	case answered:
		b.Answered(k.gate(), k.parcel, flow.Answer{Result: &k.result, Wanted: true}, now)
	default:
		g.Abandon(k.made.Sub(b.epoch), now)
		b.abandoned[k.id], k.late = k, outcome.ExpectLate(k.err)
	}
	l.wake()
}

// endedLate frees the room of an abandoned call when f, its last frame, arrives. client.mu is held.
func (l *link) endedLate(k *call, f frame, res *command.Result) {
	b := &l.backlog
	delete(b.abandoned, k.id)
	k.late.End(f.answers())

	if now := time.Since(b.epoch); f.answers() {
		b.Answered(k.gate(), k.parcel, flow.Answer{Result: res}, now)
	} else {
		b.Gate(k.gate()).Drop(k.parcel, now)
	}
	l.wake()
}

// wake lets the writer look for room, if a call waits for it. client.mu is held.
func (l *link) wake() {
	if b := &l.backlog; b.Waiting()+len(b.releases) > 0 {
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
