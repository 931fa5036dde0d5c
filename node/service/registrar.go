package service

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/internal/seam/callctx"
	"github.com/clatter-go/clatter/internal/wait"
)

const (
	retryPause     = time.Second
	verifyInterval = time.Minute
	batchRecords   = 256 << 10 / MaxRecord // on a slow link, renewals wait for a whole command
)

// registrar writes the records of a catalogue. One goroutine does it, so that the writes of a key
// keep their order.
type registrar struct {
	catalog *Catalog
	wake    wait.Signal

	mu      sync.Mutex
	all     map[string]*Registration // by key; a closed one stays until its key is deleted
	dirty   map[*Registration]bool
	changed chan struct{} // closed and replaced after each write
	started bool
	session *session.Session
	err     error // why the goroutine has stopped
}

// write is one change of a record.
type write struct {
	r       *Registration
	version uint64
	value   string // "" deletes
	update  bool   // the instance is already registered
	record  record // what value encodes
	rev     kv.Rev // set by commit
}

func (g *registrar) add(r *Registration) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	old := g.all[r.key]
	r.takeOver(old)
	if old != nil && !old.closed {
		return fmt.Errorf("%w at %s", ErrRegistered, r.record.Addr)
	}
	if !g.started {
		if err := g.catalog.spawn(g.run); err != nil {
			return err
		}
		g.started = true
	}
	if old != nil { // the new record replaces the delete
		delete(g.dirty, old)
		old.written = old.wanted
	}
	g.all[r.key] = r
	g.queue(r)
	return nil
}

// queue brings r's record up to date and schedules its write. g.mu is held.
func (g *registrar) queue(r *Registration) {
	r.record.Reason = r.reason()
	r.record.Healthy, r.changed, r.refused = r.record.Reason == "", time.Now(), nil
	r.wanted++
	g.dirty[r] = true
	g.wake.Notify()
}

// notify wakes the callers that wait for a write. g.mu is held.
func (g *registrar) notify() {
	close(g.changed)
	g.changed = make(chan struct{})
}

func (g *registrar) stopped() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.err != nil
}

// run keeps the records on a live session. A lost session is not closed: it keeps its keys for
// 1.1 TTL after the quorum returns, in which the next session takes them over.
func (g *registrar) run() {
	c := g.catalog
	ctx := c.ctx
	var err error
	for c.ctx.Err() == nil && !errors.Is(err, consensus.ErrClosed) && !errors.Is(err, consensus.ErrInvalid) {
		var s *session.Session
		if s, err = c.host.Session(ctx, c.cfg.TTL); err == nil {
			ctx = callctx.WithWorkHeadroom(ctx) // the next session replaces this one
			err = g.serve(s)
		} else if !errors.Is(err, consensus.ErrClosed) && !errors.Is(err, consensus.ErrInvalid) {
			g.refuseAll(err)
			wait.Sleep(c.ctx, retryPause)
		}
	}
	if c.ctx.Err() != nil {
		err = context.Cause(c.ctx)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.err = err
	g.notify()
}

// refuseAll tells waiting callers that the cluster has no room for a session.
func (g *registrar) refuseAll(err error) {
	if !errors.Is(err, consensus.ErrOverloaded) {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, r := range g.all {
		r.refused = err
	}
	g.notify()
}

// serve writes all records on s, and then their changes, until s or the catalogue ends.
func (g *registrar) serve(s *session.Session) error {
	ctx, cancel := context.WithCancelCause(g.catalog.ctx)
	defer cancel(nil)
	defer context.AfterFunc(s.Context(), func() { cancel(context.Cause(s.Context())) })()
	g.mu.Lock()
	g.session = s
	for _, r := range g.all {
		g.dirty[r] = true
	}
	g.mu.Unlock()

	verify := time.NewTicker(verifyInterval)
	defer verify.Stop()
	for {
		var retry <-chan time.Time
		if !g.flush(ctx, s) {
			retry = time.After(retryPause)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-g.wake:
		case <-retry:
		case <-verify.C:
			g.verify(ctx)
		}
	}
}

// flush writes the dirty records and reports whether all were committed.
func (g *registrar) flush(ctx context.Context, s *session.Session) (ok bool) {
	var writes []write
	g.mu.Lock()
	for r := range g.dirty {
		writes = append(writes, write{r: r, version: r.wanted, value: r.value(), update: r.written > 0, record: r.record})
	}
	clear(g.dirty)
	g.mu.Unlock()

	ok = true
	for batch := range slices.Chunk(writes, batchRecords) {
		err := g.commit(ctx, s, batch)
		if len(batch) > 1 && (errors.Is(err, consensus.ErrOverloaded) || errors.Is(err, consensus.ErrDenied)) {
			// A record that is refused must not hold up the verdicts and deletes of the others.
			for one := range slices.Chunk(batch, 1) {
				ok = g.settle(one, g.commit(ctx, s, one)) && ok
			}
		} else {
			ok = g.settle(batch, err) && ok
		}
	}
	return ok
}

// commit writes a batch. If there is no room for the record of one unhealthy instance, it writes
// the compact form, or else deletes the key. verify brings the whole record back later.
func (g *registrar) commit(ctx context.Context, s *session.Session, batch []write) error {
	err := g.transact(ctx, s, batch)
	w := &batch[0]
	if !errors.Is(err, consensus.ErrOverloaded) || len(batch) > 1 || !w.update || w.value == "" || w.record.Healthy {
		return err
	}
	g.catalog.cfg.Logger.Warn("the store is full, so the record of an unhealthy instance is shortened or removed", "key", w.r.key, "error", err)
	for _, w.value = range []string{w.record.encodeCompact(), ""} {
		if err = g.transact(ctx, s, batch); !errors.Is(err, consensus.ErrOverloaded) {
			break
		}
	}
	return err
}

func (g *registrar) transact(ctx context.Context, s *session.Session, batch []write) error {
	// A cluster that has no room for new instances must still learn that one is unhealthy.
	if !slices.ContainsFunc(batch, func(w write) bool { return !w.update }) {
		ctx = callctx.WithWorkHeadroom(ctx)
	}
	rev, err := g.catalog.keys.Txn(ctx, func(tx *kv.Tx) error {
		for _, w := range batch {
			if w.value == "" {
				tx.Delete(w.r.key)
			} else {
				tx.Put(w.r.key, []byte(w.value), kv.Ephemeral(s))
			}
		}
		return nil
	})
	for i := range batch {
		batch[i].rev = rev
	}
	return err
}

// settle records the outcome of a batch and reports whether it was committed.
func (g *registrar) settle(batch []write, err error) bool {
	denied := errors.Is(err, consensus.ErrDenied)
	refused, news := denied || errors.Is(err, consensus.ErrOverloaded) || errors.Is(err, consensus.ErrInvalid), false
	g.mu.Lock()
	for _, w := range batch {
		switch r := w.r; {
		case g.all[r.key] != r: // replaced
		case err == nil, denied && w.value == "" && r.written == 0: // there is nothing to delete
			r.written, r.stored, r.rev, r.refused = w.version, w.value, w.rev, nil
			if r.closed && r.written == r.wanted {
				delete(g.all, r.key)
				delete(g.dirty, r)
			}
		default:
			if !denied {
				g.dirty[r] = true
			}
			if refused {
				news, r.refused = news || r.refused == nil, err
			}
		}
	}
	g.notify()
	g.mu.Unlock()
	if news {
		g.catalog.cfg.Logger.Warn("the cluster refused a service record", "key", batch[0].r.key, "error", err)
	}
	return err == nil
}

// verify marks the records that are missing or differ in the store, as after an operator's
// delete. It only reads, and gives way to any write that is due.
func (g *registrar) verify(ctx context.Context) {
	g.mu.Lock()
	all := slices.Collect(maps.Values(g.all))
	g.mu.Unlock()
	for _, r := range all {
		e, err := g.catalog.keys.Get(ctx, r.key, kv.Stale(verifyInterval/2))
		if err != nil && !errors.Is(err, kv.ErrNotFound) {
			return
		}
		g.mu.Lock()
		if g.all[r.key] == r && string(e.Value) != r.value() {
			g.dirty[r] = true
		}
		g.mu.Unlock()
		if len(g.wake) > 0 {
			return
		}
	}
}

// closeSession deletes all records. The goroutine has stopped.
func (g *registrar) closeSession(ctx context.Context) error {
	g.mu.Lock()
	s := g.session
	g.session = nil
	g.mu.Unlock()
	if s == nil || !s.Valid() {
		return nil
	}
	g.deleteRecords(ctx)
	if err := s.Close(ctx); !errors.Is(err, consensus.ErrClosed) {
		return err
	}
	return nil
}

// deleteRecords deletes the keys that no other catalogue has taken over. Those that it misses go with
// the session, and readers then let them linger.
func (g *registrar) deleteRecords(ctx context.Context) {
	keys, written, prefixes := g.catalog.keys, map[string]kv.Rev{}, map[string]bool{}
	g.mu.Lock()
	for key, r := range g.all {
		written[key], prefixes[r.record.Name+"/"+r.record.Node+"/"] = r.rev, true
	}
	g.mu.Unlock()
	var own []kv.Entry
	for prefix := range prefixes {
		for e, err := range keys.Scan(ctx, prefix) {
			if err == nil && e.Rev <= written[e.Key] {
				own = append(own, e)
			}
		}
	}
	for batch := range slices.Chunk(own, kv.MaxOps/2) {
		_, _ = keys.Txn(ctx, func(tx *kv.Tx) error {
			for _, e := range batch {
				tx.Delete(e.Key, kv.IfRev(e.Rev))
			}
			return nil
		})
	}
}
