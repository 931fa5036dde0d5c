package sim

import "math"

// holder prefers a client that has something to lose.
func (f *faults) holder() *client {
	for _, c := range f.w.clients {
		if len(c.session.holds)+len(c.session.jobs) > 0 && c.valid() && f.w.chance(2) {
			return c
		}
	}
	return f.w.clients[f.w.rnd.IntN(len(f.w.clients))]
}

// silenceClient cuts a client off for about as long as its session lives, or only
// what it says: then late answers to its last renewals still arrive.
func (f *faults) silenceClient() bool {
	f.silence(f.holder())
	return true
}

// silence lasts for up to three sessions, so that some end by it and others are
// renewed at the last moment.
func (f *faults) silence(c *client) {
	if f.w.calm {
		return
	}
	f.w.note("silence", c.at, 0, 0)
	if f.w.chance(2) {
		f.w.net.isolate(c.at, true)
	} else {
		f.w.net.mute(c.at, true)
	}
	f.later(f.w.upTo(3*f.ttl), func() { f.w.net.isolate(c.at, false) })
}

// lagClient gives a client a long way to the nodes, or only back from them, and at
// the end perhaps none.
func (f *faults) lagClient() bool {
	c := f.holder()
	f.w.note("lag", c.at, 0, 0)
	to, from := f.w.between(20*millisecond, f.ttl/3), f.w.between(20*millisecond, f.ttl/3)
	if f.w.chance(2) {
		to, from = f.w.between(f.ttl/4, f.ttl), usualDelay
	}
	f.w.net.lag(c.at, to, from)
	f.later(f.w.upTo(2*f.ttl), func() {
		if f.w.chance(2) {
			f.silence(c)
		}
		f.later(f.ttl, func() { f.w.net.lag(c.at, usualDelay, usualDelay) })
	})
	return true
}

func (f *faults) freezeClient() bool { return f.stopClient(f.holder(), false, f.w.upTo(2*f.ttl)) }

// suspendClient puts the whole machine of a client to sleep: a clock that does not
// count that time shows it a session that ended long ago as current (protocol 3).
func (f *faults) suspendClient() bool { return f.stopClient(f.holder(), true, f.w.upTo(5*f.ttl)) }

// stopClient stops a process, and with asleep its machine: then a monotonic
// clock stands still as well.
func (f *faults) stopClient(c *client, asleep bool, d uint64) bool {
	if c.frozen {
		return false
	}
	f.w.note("freeze", c.at, d, 0)
	c.frozen = true
	if asleep {
		c.asleep = c.clock.read(f.w.now)
	}
	f.later(d, c.resume)
	return true
}

// resume lets the client see at once all that came meanwhile. It must look at its clock before it
// believes any of it: an answer to a renewal may be older than the session.
func (c *client) resume() {
	if c.asleep > 0 {
		c.slept += c.clock.read(c.w.now) - c.asleep
		c.asleep = 0
	}
	c.frozen = false
	late := c.thaw
	c.thaw = nil
	for _, act := range late {
		act()
	}
}

// heal mends all that is broken, at once.
func (f *faults) heal() {
	f.w.note("heal", 0, 0, 0)
	f.w.net.heal(true)
	for _, n := range f.w.nodes {
		n.mend()
	}
	for _, c := range f.w.clients {
		c.resume()
	}
}

// mend ends the faults of a node. Its wall clock stays wrong, because progress must not depend on it.
func (n *node) mend() {
	n.away, n.leaving, n.timeless = false, false, false
	n.slow, n.host = usualWrite, busyHost{}
	n.disk.HaltAt(math.MaxUint64)
	n.disk.Room(math.MaxInt64)
	n.disk.Fault(nil)
	n.resume()
	n.unhang()
	if n.up() && n.poisoned {
		n.kill()
	}
	if !n.up() && n.genesis != nil && n.boot > 0 { // else its log is being made
		n.start()
	}
}
