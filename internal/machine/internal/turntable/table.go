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
// Sessions alternate, so a session with many claims gets no more turns at a key than one with a single claim.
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
		if len(queue) == 0 || queue[0].session != session || !queue[0].running || !queue[0].CoveredBy(checks) {
			continue
		}
		c := queue[0]
		t.remove(c)
		t.moveBack(session, c.Keys)
		if c.Again {
			c.order, c.running = 0, false
			t.insert(c)
		}
		return
	}
}

// moveBack moves a session's claims for any of keys behind all others, and keeps their order.
func (t *Table) moveBack(session command.SessionID, keys []string) {
	var own []*claim
	for _, key := range keys {
		for _, c := range t.queues[key] {
			if c.session == session {
				own = append(own, c)
			}
		}
	}
	slices.SortFunc(own, byOrder)
	var changed []string
	for _, c := range slices.Compact(own) {
		t.last++
		c.order, c.running = t.last, false
		changed = append(changed, c.Keys...)
	}
	slices.Sort(changed)
	for _, key := range slices.Compact(changed) {
		slices.SortFunc(t.queues[key], byOrder)
	}
}

func byOrder(a, b *claim) int { return cmp.Compare(a.order, b.order) }

// End drops the claims of a session that has ended at cluster time now.
func (t *Table) End(session command.SessionID, now uint64) {
	t.drop(func(c *claim) bool { return c.session == session })
	t.advance(now)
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
	i, _ := slices.BinarySearchFunc(queue, c, byOrder)
	return i
}

// advance drops the claims whose turn has run out, and begins the turns that are due. A session that
// lets a turn run out may be dead, so its waiting claims go too. If it is alive, it sends them again.
func (t *Table) advance(now uint64) {
	over := func(c *claim) bool { return c.running && now-c.began >= c.Length }
	var stalled []command.SessionID
	for _, c := range t.claims {
		if over(c) && !slices.Contains(stalled, c.session) {
			stalled = append(stalled, c.session)
		}
	}
	if len(stalled) > 0 {
		t.drop(func(c *claim) bool { return over(c) || (!c.running && slices.Contains(stalled, c.session)) })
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

func (t *Table) drop(match func(*claim) bool) {
	for _, c := range slices.Backward(t.claims) {
		if match(c) {
			t.remove(c)
		}
	}
}

func (t *Table) remove(c *claim) {
	same := func(o *claim) bool { return o == c }
	for _, key := range c.Keys {
		t.queues[key] = slices.DeleteFunc(t.queues[key], same)
		if len(t.queues[key]) == 0 {
			delete(t.queues, key)
		}
	}
	t.claims = slices.DeleteFunc(t.claims, same)
	t.keys -= len(c.Keys)
}
