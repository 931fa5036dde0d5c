package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/telemetry/throttle"
	"github.com/clatter-go/clatter/internal/wait"
)

const (
	// allServices names the table that watches the whole catalogue. It keeps only keys and owners.
	allServices = ""
	// quorumWait is how long the first read of a table waits for a quorum before it accepts any replica.
	quorumWait = time.Second
)

// table is the local copy of one service's records. One goroutine follows the store, and another
// publishes snapshots, so that a burst of changes makes few of them.
type table struct {
	name     string
	opened   time.Time
	outdated wait.Signal   // asks for a new snapshot
	loaded   chan struct{} // closed with the first snapshot
	denied   chan struct{} // closed if a read is refused; see refusal
	refusal  error
	current  atomic.Pointer[snapshot]
	used     atomic.Bool
	known    atomic.Bool // it has had an instance, here or in a failover catalogue, or a watcher
	evict    wait.Signal // asks to drop it unless it is known

	warned throttle.Log

	mu      sync.Mutex
	entries map[string]*entry  // by key; nil until the first read is complete
	absent  map[string]absence // the entries that linger
}

// entry is a record with the load that this process puts on it. It never changes.
type entry struct {
	record
	value string
	load  *load
}

// table returns the table of a valid, normalized name, and opens it on first use.
func (c *Catalog) table(name string) (*table, error) {
	c.mu.RLock()
	t := c.tables[name]
	if t != nil && !t.used.Load() {
		t.used.Store(true)
	}
	c.mu.RUnlock()
	if c.ctx.Err() != nil {
		return nil, context.Cause(c.ctx)
	}
	if t != nil {
		return t, nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil {
		return nil, context.Cause(c.ctx)
	}
	if t = c.tables[name]; t == nil {
		t = &table{name: name, opened: time.Now(), outdated: wait.NewSignal(), loaded: make(chan struct{}), denied: make(chan struct{})}
		t.absent, t.evict = map[string]absence{}, wait.NewSignal()
		c.tables[name] = t
		if name != allServices {
			c.counters.update(name, nil)
		}
		ctx, cancel := context.WithCancel(c.ctx)
		c.tasks.Go(func() { c.follow(ctx, t) })
		c.tasks.Go(func() { defer cancel(); c.publish(ctx, t) })
	}
	t.used.Store(true)
	return t, nil
}

// snapshot returns the current state of a service. It waits only for the first read of a table.
func (c *Catalog) snapshot(ctx context.Context, name string) (*snapshot, error) {
	t, err := c.table(name)
	if err != nil {
		return nil, err
	}
	if s := t.current.Load(); s != nil {
		return s, nil
	}
	select {
	case <-t.loaded:
		return t.current.Load(), nil
	case <-t.denied:
		return nil, t.refusal
	case <-c.ctx.Done():
		return nil, context.Cause(c.ctx)
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: no replica has answered yet: %w", consensus.ErrNoQuorum, context.Cause(ctx))
	}
}

// follow keeps t.entries current until ctx ends. When a watch fails, the old entries stay until
// the next one has read all keys.
func (c *Catalog) follow(ctx context.Context, t *table) {
	prefix := t.name + "/"
	if t.name == allServices {
		prefix = ""
	}
	first, cancel := context.WithCancel(ctx)
	defer cancel()
	giveUp := time.AfterFunc(c.late().Stretch(quorumWait), cancel)
	defer giveUp.Stop()
	err := c.watch(t, c.keys.Watch(first, prefix, kv.Resync()), func() { giveUp.Stop() })
	for ctx.Err() == nil && !errors.Is(err, consensus.ErrClosed) {
		if errors.Is(err, consensus.ErrDenied) {
			c.dropDenied(t, cmp.Or(errors.Unwrap(err), err)) // without the prefix that was watched
			return
		}
		// Only the first read may be old: later it could undo changes that callers have seen.
		opts := []kv.ReadOption{kv.Resync()}
		if t.current.Load() == nil {
			opts = append(opts, kv.Stale(consensus.AnyAge))
		}
		err = c.watch(t, c.keys.Watch(ctx, prefix, opts...), func() {})
		wait.Sleep(ctx, retryPause)
	}
}

// dropDenied removes a table that this node may not read, or no longer may. The next lookup asks again.
func (c *Catalog) dropDenied(t *table, refusal error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.tables[t.name] == t {
		delete(c.tables, t.name)
	}
	t.refusal = refusal
	close(t.denied)
}

// watch applies the changes of one watch to t, and calls loaded after its initial entries.
func (c *Catalog) watch(t *table, changes func(func(kv.Change, error) bool), loaded func()) error {
	initial := map[string]*entry{}
	for change, err := range changes {
		if err != nil {
			return err
		}

		key := change.Entry.Key
		var e *entry
		if change.Kind == kv.Init || change.Kind == kv.Put {
			e = c.entryOf(t, change.Entry)
		}

		t.mu.Lock()
		switch {
		case change.Kind == kv.Init && e != nil:
			initial[key] = e
		case change.Kind == kv.Synced && initial != nil:
			t.replace(initial)
			initial = nil
			loaded()
			t.outdated.Notify()
		// The instance may not have deregistered, so its entry lingers instead of going at once.
		case change.Kind == kv.Delete && (change.Expired || change.Resynced):
			t.markAbsent(key, change.Expired)
			t.outdated.Notify()
		case change.Kind == kv.Put || change.Kind == kv.Delete:
			t.set(key, e)
			t.outdated.Notify()
		}
		t.mu.Unlock()
	}
	return nil
}

// entryOf decodes a key, and returns nil if it is malformed.
func (c *Catalog) entryOf(t *table, stored kv.Entry) *entry {
	r, err := decodeRecord(stored.Key, stored.Value)
	t.mu.Lock()
	old := t.entries[stored.Key]
	t.mu.Unlock()
	if err != nil && t.warned.Allow("malformed", time.Minute) {
		c.cfg.Logger.Warn("ignoring a malformed service record", "key", display.Name(Prefix+stored.Key), "error", err)
	}
	switch {
	case err != nil:
		return nil
	case t.name == allServices:
		return &entry{Node: r.Node, Boot: r.Boot, Lingers: r.Lingers}
	case old != nil && old.Boot == r.Boot:
		return &entry{r, string(stored.Value), old.load}
	}
	return &entry{r, string(stored.Value), newLoad()}
}

// publish makes snapshots until ctx ends or the table is idle.
func (c *Catalog) publish(ctx context.Context, t *table) {
	idle := time.NewTicker(unknownIdleAfter)
	defer idle.Stop()
	lastUse := time.Now()
	var sweep <-chan time.Time

	for {
		select {
		case <-ctx.Done():
			return

		case <-t.denied:
			if s := t.current.Load(); s != nil {
				close(s.replaced)
			}
			return

		case <-idle.C:
			used := t.used.Swap(false)
			if used {
				lastUse = time.Now()
			}
			if c.dropUnless(t, used || (t.known.Load() && time.Since(lastUse) < idleAfter)) {
				return
			}

		case <-t.evict:
			if c.dropUnless(t, t.known.Load()) {
				return
			}

		case <-sweep:
			t.outdated.Notify()

		case <-t.outdated:
			t.mu.Lock()
			if next := t.sweep(&c.gossip); next > 0 {
				sweep = time.After(next)
			}
			entries := maps.Clone(t.entries)
			t.mu.Unlock()
			if entries == nil {
				continue
			}

			if len(entries) > 0 || t.name == allServices {
				t.known.Store(true)
			} else if t.current.Load() == nil {
				c.noteUnknown(t)
			}
			if old := t.current.Swap(c.snapshotOf(t.name, entries)); old == nil {
				close(t.loaded)
			} else {
				close(old.replaced)
			}
		}
	}
}

// snapshot is a service at one moment. It never changes.
type snapshot struct {
	all      []*candidate // by node and address
	healthy  pool
	tagged   map[string]*pool
	values   map[string]string // by key
	names    []string          // sorted; only of allServices
	replaced chan struct{}     // closed when there is a newer snapshot, or the table is dropped
}

func (c *Catalog) snapshotOf(name string, entries map[string]*entry) *snapshot {
	s := &snapshot{replaced: make(chan struct{}), tagged: map[string]*pool{}, values: map[string]string{}}
	if name == allServices {
		names := map[string]bool{}
		for key := range entries {
			names[key[:strings.IndexByte(key, '/')]] = true
		}
		s.names = slices.Sorted(maps.Keys(names))
		return s
	}

	drained, registered := drains(entries)
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		e := entries[key]
		s.values[key] = e.value
		// A drain is listed by itself only if there is no instance at its address to show it.
		if e.Node == drainNode && registered[e.Addr] {
			continue
		}

		in := &candidate{e.Instance, e.value, e.load}
		in.Site = c.cfg.Site
		if reason := cmp.Or(drained[e.Addr], c.gossip.veto(&e.record)); reason != "" {
			in.Healthy, in.Reason = false, reason
		}
		s.all = append(s.all, in)
		if !in.Healthy {
			continue
		}

		s.healthy.add(in, c.self.Zone)
		for _, tag := range in.Tags {
			if s.tagged[tag] == nil {
				s.tagged[tag] = &pool{}
			}
			s.tagged[tag].add(in, c.self.Zone)
		}
	}
	return s
}

// awaitVisible waits briefly until an open table shows a committed write, so that a process sees
// its own changes.
func (c *Catalog) awaitVisible(ctx context.Context, name, key, value string) {
	c.mu.RLock()
	t := c.tables[name]
	c.mu.RUnlock()
	if t == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, c.late().Stretch(quorumWait))
	defer cancel()
	for {
		s, err := c.snapshot(ctx, name)
		if err != nil || s.values[key] == value {
			return
		}
		select {
		case <-s.replaced:
		case <-ctx.Done():
			return
		}
	}
}
