package sim

import "github.com/clatter-go/clatter/internal/command"

// retention is the state of a lock that its client may keep between holds (protocol 39). An idle one
// still counts as held for S1, because it can be retaken at any moment.
type retention struct {
	retained, recalled, idle bool
	guarded                  bool // a write has named the grant
	uses                     int  // retakes so far

	wantedAt uint64 // the client's clock when a waiter entered the log; only the checker knows it
}

type retainStats struct{ Retaken, Recalled, Expired int }

// park ends a hold and keeps its grant, if it may. The client then retakes it soon, or lets it expire.
func (c *client) park(h *hold) bool {
	if !h.retained || h.recalled || h.revoked || c.w.calm || (h.guarded && !c.w.cfg.mutant.is(retainGuarded)) {
		return false
	}
	if h.idle {
		return true
	}
	h.idle = true
	if !c.w.chance(8) {
		c.wait(c.w.upTo(20*millisecond), func() { c.retake(h) })
	}
	uses := h.uses
	c.wait(c.w.upTo(c.w.faults.ttl), func() {
		if h.uses == uses && !h.recalled && c.session.holds[h.name] == h {
			c.w.stats.Retention.Expired++
			c.recall(h)
		}
	})
	return true
}

// retake begins a hold without a command.
func (c *client) retake(h *hold) {
	if !h.idle || c.believes(h.name) != h {
		return
	}
	h.idle = false
	h.uses++
	c.w.stats.Retention.Retaken++
	c.w.note("retakes", c.at, h.seq, uint64(h.token))
	c.w.check.retaken(c, h)
	c.wait(c.w.upTo(50*millisecond), func() { c.release(h) })
}

// recall ends the retention of h, which may be nil or not granted yet.
func (c *client) recall(h *hold) {
	if h == nil || h.recalled || c.session.holds[h.name] != h {
		return
	}
	h.recalled = true
	c.w.stats.Retention.Recalled++
	if h.idle {
		c.release(h)
	} else if c.w.cfg.mutant.is(releaseInUse) {
		c.do(command.OpRelease, &command.Release{Space: h.space, Name: h.name, Target: h.seq, Token: h.token}, func(command.Result) {})
	}
}

// queues is the checker's model of the order of requests, in runs with retention.
type queues struct {
	arrival    map[commandID]int
	served     map[string]int           // arrival of the latest holder
	superseded map[command.HoldRef]bool // grants that were retaken after a guard had named them
}

func newQueues() queues {
	return queues{arrival: map[commandID]int{}, served: map[string]int{}, superseded: map[command.HoldRef]bool{}}
}

// arrived records a request for one exclusive lock, and that the present holder is in its way.
func (c *checker) arrived(who commandID, m *command.Acquire) {
	if !c.w.cfg.retaining || m.Space != command.SpaceLock || m.Shared || len(m.More) > 0 {
		return
	}
	c.queues.arrival[who] = len(c.queues.arrival) + 1
	for _, o := range c.w.clients {
		if h := o.session.holds[m.Name]; h != nil && h.wantedAt == 0 && c.locks.of(commandID{o.session.id, h.seq}) != nil {
			h.wantedAt = o.now()
		}
	}
}

// inOrder requires that grants follow the order of the requests in the log.
func (c *checker) inOrder(g grant) {
	arrival := c.queues.arrival[g.to]
	if arrival == 0 {
		return
	}
	if arrival < c.queues.served[g.name] {
		c.w.fail("L1: %q is granted to request %d after request %d", g.name, arrival, c.queues.served[g.name])
	}
	c.queues.served[g.name] = arrival
}

// retaken requires exclusion, and that a waiter is not overtaken under a renewal that was sent after it arrived.
func (c *checker) retaken(who *client, h *hold) {
	c.begins(who, h)
	if h.wantedAt != 0 && who.session.sent > h.wantedAt {
		c.w.fail("protocol 39: client %d retakes %q although another has waited since before its last renewal", who.at, h.name)
	}
	if h.guarded {
		c.queues.superseded[who.guard(h).Hold] = true
	}
}
