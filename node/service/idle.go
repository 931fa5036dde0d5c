package service

import "time"

const (
	// idleAfter is how long an unused table lives at least.
	idleAfter = 10 * time.Minute
	// Names may come from outside, as in a proxy. The tables of names that never had an instance
	// therefore live shorter, and only the newest are kept.
	unknownIdleAfter = 20 * time.Second
	maxUnknown       = 1024
)

// keep gives an open table the lifetime of a service that exists.
func (c *Catalog) keep(name string) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if t := c.tables[name]; t != nil {
		t.known.Store(true)
	}
}

// noteUnknown records a table whose first read was empty, and evicts the oldest one beyond maxUnknown.
func (c *Catalog) noteUnknown(t *table) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unknown = append(c.unknown, t.evict)
	if len(c.unknown) > maxUnknown {
		c.unknown[0].Notify()
		c.unknown = c.unknown[1:]
	}
}

// dropUnless removes t unless it is needed. A table that has not loaded stays, because callers may
// be waiting for it.
func (c *Catalog) dropUnless(t *table, needed bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := t.current.Load()
	if needed || s == nil || c.tables[t.name] != t {
		return false
	}
	delete(c.tables, t.name)
	close(s.replaced)
	return true
}
