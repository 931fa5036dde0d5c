// Package turntable orders the transactions that contend for keys; see [command.Turn].
//
// The table follows the log but is not replicated state: it is in no snapshot and no hash, and no
// command's answer depends on it. A replica that starts from a snapshot has forgotten the claims,
// and their senders queue them again.
package turntable

import (
	"cmp"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/command"
)

// maxKeys limits the keys of all claims together, and so the table's memory to about 4 MiB.
const maxKeys = 4096

// Table has the queued claims. The zero value is empty.
//
// All queues share one order, so the oldest claim is first for all its keys and no cycle can form.
type Table struct {
	claims []*claim
	queues map[string][]*claim // by key, each sorted by claim.order
	keys   int                 // of all claims
	last   uint64              // the highest claim.order
}

type claim struct {
	command.Turn
	session command.SessionID
	order   uint64
	running bool   // its turn has begun
	began   uint64 // cluster time
}

// Claim carries out a Turn at cluster time now. A claim that does not fit is dropped.
func (t *Table) Claim(session command.SessionID, turn *command.Turn, now uint64) {
	defer t.advance(now)
	t.advance(now)
	c := &claim{session: session}
	if i := slices.IndexFunc(t.claims, func(o *claim) bool { return o.ID == turn.ID && o.session == session }); i >= 0 {
		c = t.claims[i]
		t.remove(c)
	}
	if len(turn.Keys) == 0 || t.keys+len(turn.Keys) > maxKeys {
		return
	}
	c.Turn = *turn
	c.Keys = make([]string, len(turn.Keys))
	for i, key := range turn.Keys {
		c.Keys[i] = strings.Clone(key) // it may alias the log entry
	}
	t.insert(c)
}

// Use ends the turn in which a transaction was made, if there is one. A transaction that failed uses
// its turn too, or a writer that ignores turns would make each of them last its full length.
func (t *Table) Use(session command.SessionID, checks []command.Check, now uint64) {
	if len(t.claims) == 0 {
		return
	}
	defer t.advance(now)
	for _, check := range checks {
		queue := t.queues[check.Key]
		if len(queue) == 0 || queue[0].session != session || !queue[0].running || !checksAll(checks, queue[0].Keys) {
			continue
		}
		c := queue[0]
		t.remove(c)
		if c.Again {
			c.order, c.running = 0, false
			t.insert(c)
		}
		return
	}
}

func checksAll(checks []command.Check, keys []string) bool {
	for _, key := range keys {
		if !slices.ContainsFunc(checks, func(c command.Check) bool { return c.Key == key }) {
			return false
		}
	}
	return true
}

// Mark returns N of the answer to a QueryKey.
func (t *Table) Mark(key string) uint64 {
	if len(t.queues[key]) > 0 {
		return command.KeyClaimed
	}
	return command.KeyUnclaimed
}

// Query answers QueryTurn.
func (t *Table) Query(q *command.Query) command.Result {
	for _, c := range t.queues[q.Name] {
		if c.ID == q.Seq {
			return command.Result{Body: command.Encode(new(t.place(c)))}
		}
	}
	return command.Result{Code: command.NotFound}
}

func (t *Table) place(c *claim) (p command.TurnPlace) {
	for _, key := range c.Keys {
		queue := t.queues[key]
		p.Ahead, p.Rivals = max(p.Ahead, uint64(position(queue, c))), p.Rivals || len(queue) > 1
	}
	return p
}

func position(queue []*claim, c *claim) int {
	i, _ := slices.BinarySearchFunc(queue, c.order, func(o *claim, order uint64) int { return cmp.Compare(o.order, order) })
	return i
}

// advance drops the claims whose turn is over, and begins the turns that are due.
func (t *Table) advance(now uint64) {
	for i := len(t.claims) - 1; i >= 0; i-- {
		if c := t.claims[i]; c.running && now-c.began >= c.Length {
			t.remove(c)
		}
	}
	for _, c := range t.claims {
		if !c.running && !slices.ContainsFunc(c.Keys, func(key string) bool { return t.queues[key][0] != c }) {
			c.running, c.began = true, now
		}
	}
}

// insert queues c by its order, or at the back if it has none.
func (t *Table) insert(c *claim) {
	if c.order == 0 {
		t.last++
		c.order = t.last
	}
	if t.queues == nil {
		t.queues = map[string][]*claim{}
	}
	for _, key := range c.Keys {
		t.queues[key] = slices.Insert(t.queues[key], position(t.queues[key], c), c)
	}
	t.claims = append(t.claims, c)
	t.keys += len(c.Keys)
}

func (t *Table) remove(c *claim) {
	same := func(o *claim) bool { return o == c }
	for _, key := range c.Keys {
		if t.queues[key] = slices.DeleteFunc(t.queues[key], same); len(t.queues[key]) == 0 {
			delete(t.queues, key)
		}
	}
	t.claims = slices.DeleteFunc(t.claims, same)
	t.keys -= len(c.Keys)
}
