package bft

import (
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/ask"
)

const (
	// smallBatch is the size up to which calls are simply repeated in a new batch.
	smallBatch = 1 << 10
	// slowLink is the rate, in bytes a second, that a large batch is allowed before it is repeated.
	slowLink = 250_000
)

// flight is a large batch that has not been answered. It is repeated byte for byte, so that replicas
// recognize it. Each new batch would be ordered too, and add to the load that has delayed the first.
type flight struct {
	tx     []byte
	number uint64
	calls  []*call
	copies int
	due    time.Time
}

// launch notes a batch that is being sent.
func (t *calls) launch(b *wire.Batch, tx []byte, now time.Time) {
	if len(tx) <= smallBatch {
		return
	}
	f := &flight{tx: tx, number: b.Number}
	for _, sent := range b.Calls {
		if k := t.byID[sent.ID]; k != nil && !k.due.IsZero() {
			k.flight, f.calls = f, append(f.calls, k)
		}
	}
	t.schedule(f, now)
}

func (t *calls) schedule(f *flight, now time.Time) {
	f.due = now.Add(resendAfter<<min(f.copies, 2) + time.Duration(t.inFlight)*time.Second/slowLink)
	f.copies++
	for _, k := range f.calls {
		k.due = f.due
	}
}

// repeatFlights sends again the large batches that are due, can still be executed, and are still
// wanted in full. c.mu is held.
func (c *cluster) repeatFlights(now time.Time) {
	t := &c.calls
	for _, k := range t.byID {
		f := k.flight
		if f == nil || k != f.calls[0] || now.Before(f.due) || f.number+wire.Window <= t.answered ||
			slices.ContainsFunc(f.calls, func(o *call) bool { return o.flight != f }) {
			continue
		}
		t.schedule(f, now)
		for _, l := range c.links {
			if l.up() && l.conn.Queued() < int64(len(f.tx)) { // otherwise the last copy may not have left yet
				l.conn.Send(wire.FrameBatch, f.tx)
			}
		}
		// If the batch was executed and its letter lost, only a later letter can show that.
		if t.probe == nil || t.probe.over {
			q := ask.Version().Raw
			t.probe = &call{Kind: wire.CallQuery, Body: command.Encode(&q), urgent: true, done: make(chan struct{})}
			t.add(t.probe)
		}
	}
}
