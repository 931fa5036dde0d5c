package client

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/wait"
)

// local is the link of a Client to the replica of its own node while that leads: no frame, no
// network. It only queues on either side. Who hands over holds the Client's lock and who answers is
// the applier, and neither may wait for the other.
type local struct {
	client  *Client
	leader  protocol.Leader
	refused wait.Signal
	single  [1]protocol.Proposal // the usual batch; Client.mu guards it

	mu      sync.Mutex // guards what follows
	replies []protocol.Reply
	spare   []protocol.Reply // the emptied array of an earlier Flush
	events  []command.Event
}

// followSelf lives as long as the office. That is over only when every waiter has been told what
// became of its command, so that no call is taken back that is still to be answered.
func (c *Client) followSelf(ctx context.Context) bool {
	o := c.host.Leader()
	if o == nil {
		return false
	}
	// Others ask this node who leads.
	c.compass.Learn(o.Term(), c.cfg.Name)
	l := &local{client: c, leader: o, refused: wait.NewSignal()}
	defer o.Drop(l)
	c.absence.end(c)
	c.up(l)
	c.notices.resync()
	defer c.down(l)
	ticker := time.NewTicker(lookEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return true
		case <-o.Done():
			return true
		case <-ticker.C:
			c.review(l)
		case <-l.refused:
			if wait.Sleep(ctx, protocol.RetryWait) {
				c.again(l)
			}
		}
	}
}

func (l *local) take(calls ...*call)        { l.propose(calls, false) }
func (l *local) takeExpress(calls ...*call) { l.propose(calls, true) }
func (l *local) openExpress() bool          { return true }
func (l *local) closeExpress()              {}

// propose gives commands to the loop and queries to the reader. What they have no room for stays with
// the Client, which hands it over again a moment later.
func (l *local) propose(calls []*call, express bool) {
	if len(calls) == 0 {
		return
	}
	batch := slices.Grow(l.single[:0], len(calls))
	defer clear(l.single[:])
	var back []*call // for another try
	for _, k := range calls {
		// Set before the voter has it: from then on it may be in the log.
		k.leave() // none was withdrawn, because Client.mu has been held since the client chose them
		if k.query {
			if !l.read(k) {
				back = append(back, k)
			}
			continue
		}
		batch = append(batch, protocol.Proposal{Sink: l, ID: k.id, Op: k.op, Express: express, Cmd: k.outgoing()})
	}
	if len(batch) > 0 && !l.leader.Propose(batch...) {
		for _, k := range calls {
			if !k.query {
				back = append(back, k)
			}
		}
	}
	for _, k := range back {
		l.client.takeBack(k)
	}
	if len(back) > 0 {
		l.refused.Notify()
	}
}

// read queues a query for the reader; false: too many are queued.
func (l *local) read(k *call) bool {
	q := new(command.Query)
	return command.Decode(k.cmd, q) == nil && l.leader.Read(l, k.id, q)
}

func (l *local) route(ids ...command.SessionID) { l.leader.Route(l, ids...) }

// Answer keeps a copy, since the applier does not wait until it is looked at.
func (l *local) Answer(id uint64, v protocol.Verdict, r *command.Result) {
	l.mu.Lock()
	defer l.mu.Unlock()
	one := protocol.Reply{ID: id, Verdict: v}
	if r != nil {
		one.Result = *r
	}
	l.replies = append(l.replies, one)
}

func (l *local) Event(e *command.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events = append(l.events, *e)
}

// Flush has the Client settle everything at once, under its lock.
func (l *local) Flush() {
	l.mu.Lock()
	// Taken out under the lock and delivered without it: settle takes the Client's lock, under
	// which others call take.
	replies, events := l.replies, l.events
	l.replies, l.spare, l.events = l.spare, nil, nil
	l.mu.Unlock()
	if l.client.receive(l, replies, events) {
		l.refused.Notify()
	}
	if cap(replies) <= protocol.MaxBatch {
		clear(replies)
		l.mu.Lock()
		l.spare = replies[:0]
		l.mu.Unlock()
	}
}
