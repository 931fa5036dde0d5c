package queuesettings

import (
	"github.com/clatter-go/clatter/internal/command"
)

// Declarers indexes the declarations of all queues by session.
type Declarers struct {
	queues map[command.SessionID]map[string]struct{}
	n      uint64
}

// Add records a declaration that is not there.
func (d *Declarers) Add(id command.SessionID, queue string) {
	if d.queues == nil {
		d.queues = map[command.SessionID]map[string]struct{}{}
	}
	if d.queues[id] == nil {
		d.queues[id] = map[string]struct{}{}
	}
	d.queues[id][queue] = struct{}{}
	d.n++
}

// Remove removes a declaration that is there.
func (d *Declarers) Remove(id command.SessionID, queue string) {
	delete(d.queues[id], queue)
	if len(d.queues[id]) == 0 {
		delete(d.queues, id)
	}
	d.n--
}

// Has reports whether a session has a declaration for a queue.
func (d *Declarers) Has(id command.SessionID, queue string) bool {
	_, found := d.queues[id][queue]
	return found
}

// Len returns the number of declarations.
func (d *Declarers) Len() uint64 { return d.n }

// Of returns the queues for which a session has a declaration. The caller must not change them.
func (d *Declarers) Of(id command.SessionID) map[string]struct{} { return d.queues[id] }
