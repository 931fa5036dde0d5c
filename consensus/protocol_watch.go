package consensus

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/clatter-go/clatter/internal/machine"
)

const (
	// markEvery is how often a voter in touch with the leader tells its watchers how far they are.
	markEvery  = 2 * time.Second
	markWithin = 5 * time.Second // without a mark for so long, a watcher moves to another voter
	maxWatches = 1 << 16         // of one node
)

// Update is one step of a watch: an event, or a mark.
type Update struct {
	Event  machine.Event
	Synced bool        // no event: everything up to Rev has been seen
	Rev    machine.Rev // of the event or the mark; a watch can be resumed from it
}

// source is a subscription as its watcher sees it, near or far.
type source interface {
	// next waits for the next updates. Who has had none for markWithin is out of touch: what
	// it has is old, and silence must never be taken for "nothing changed".
	next(ctx context.Context) ([]Update, error)
	close()
}

func (u *Update) size() int { return len(u.Event.Name) + len(u.Event.Body) }

// allowance is how many batches of a watch may be under way or wait for its watcher. With
// two the next one is on its way while the first is looked at.
const allowance = 2

// place is what is watched. An event is looked up by it: what a change costs must not grow
// with the number of those who watch something else.
type place struct {
	topic machine.Topic
	name  string
}

// watchRequest says what is watched and from where on, to whichever voter serves it next.
type watchRequest struct {
	place
	now  bool        // begin now; else after from, which may be 0
	from machine.Rev // the last revision that was seen
}

// appendWatch writes the name last, where it needs no length.
func appendWatch(b []byte, id uint64, w watchRequest) []byte {
	b = binary.AppendUvarint(b, id)
	b = append(b, byte(w.topic), 0)
	if w.now {
		b[len(b)-1] = 1
	}
	b = binary.AppendUvarint(b, uint64(w.from))
	return append(b, w.name...)
}

func (p *parser) watch() (id uint64, w watchRequest) {
	id = p.number()
	t := p.fixed(2)
	if p.bad {
		return 0, w
	}
	w = watchRequest{place: place{topic: machine.Topic(t[0])}, now: t[1] != 0, from: machine.Rev(p.number())}
	w.name = string(p.b)
	p.b = nil
	return id, w
}

// appendNews writes a mark as an event without a kind, which no event of the machine is.
func appendNews(b []byte, id uint64, batch []Update) []byte {
	b = binary.AppendUvarint(b, id)
	for i := range batch {
		u := &batch[i]
		if u.Synced {
			b = appendBody(b, &machine.Event{Rev: u.Rev})
			continue
		}
		b = appendBody(b, &u.Event)
	}
	return b
}

func (p *parser) news() (id uint64, batch []Update, err error) {
	id = p.number()
	events, err := p.events()
	for _, e := range events {
		u := Update{Event: e, Rev: e.Rev}
		if e.Kind == 0 {
			u = Update{Synced: true, Rev: e.Rev}
		}
		batch = append(batch, u)
	}
	return id, batch, err
}
