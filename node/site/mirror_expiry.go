package site

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/lease"
	"github.com/clatter-go/clatter/internal/wait"
)

// This file gives the copy of an expiring key a lifetime of its own, which ends it if the source's
// deletion does not arrive. A put tells the key's expiry. A Touch makes no event, so the mirror polls for it.

const (
	// expiryMargin is how much longer a copy lives than its source. A key that is kept alive must outlast
	// a late poll or a change of the mirror's leader, and may vanish only when the status is Stale.
	expiryMargin = mirrorSilence + 5*time.Second
	// expirySlack is the error in the lifetime of a copy that is not worth a write.
	expirySlack = 2 * time.Second
	// expiryPoll is the pause between questions for touched keys.
	expiryPoll = time.Second
	// longestLifetime keeps sums of durations from overflowing.
	longestLifetime = 200 * 365 * 24 * time.Hour
	// maxRenewals limits the touches that a mirror has under way.
	maxRenewals = 256
)

// clockReading relates the two clocks of a cluster to this node's.
type clockReading struct {
	clock, now uint64
	at         time.Time
}

// when returns the time on this node at which e is due.
func (r clockReading) when(e command.Expiry) time.Time {
	current := r.clock
	if e.Real {
		current = r.now
	}
	if e.Due < current {
		return r.at.Add(-time.Duration(min(current-e.Due, uint64(longestLifetime))))
	}
	return r.at.Add(time.Duration(min(e.Due-current, uint64(longestLifetime))))
}

// driftsFrom reports whether a clock has stood still or leapt since an earlier reading.
func (r clockReading) driftsFrom(earlier clockReading) bool {
	drift := func(e command.Expiry) time.Duration { return earlier.when(e).Sub(r.at).Abs() }
	return max(drift(command.Expiry{Due: r.clock}), drift(command.Expiry{Due: r.now, Real: true})) > expirySlack
}

// expiryReport is what a cluster has said about the expiring keys below a prefix.
type expiryReport struct {
	keys    []command.KeyExpiry // without the prefix
	reading clockReading
	rev     kv.Rev // of the first page
	since   uint64 // the cluster time of the first page; later touches may be missing
}

// readExpiries returns at least the keys that were touched since a cluster time, or all expiring keys if that is 0.
func readExpiries(ctx context.Context, cluster *lease.Keeper, prefix string, since uint64) (r expiryReport, _ error) {
	q := command.Query{Kind: command.QueryExpiries, Name: prefix, N: since}
	for {
		res, err := cluster.Query(ctx, &q)
		if err == nil && res.Code == command.Compacted && q.N != 0 {
			q.N = 0
			continue
		}
		var page command.ExpiryList
		if err == nil {
			err = decodeAnswer(res, &page)
		}
		if err != nil {
			return r, fmt.Errorf("read when keys expire: %w", err)
		}

		if q.After == "" {
			r.rev, r.since = kv.Rev(res.Rev), page.Clock
		}
		r.reading = clockReading{page.Clock, page.Now, time.Now()}
		for _, k := range page.Keys {
			k.Key = strings.TrimPrefix(k.Key, prefix)
			r.keys = append(r.keys, k)
		}
		if page.Next == "" {
			return r, nil
		}
		q.After = page.Next
	}
}

// expiringKey is a key that has a lifetime at the source.
type expiringKey struct {
	rev    kv.Rev // at the source; the copy may not have reached it
	expiry command.Expiry
	ends   time.Time // of the copy, or zero if that has no lifetime
}

// expiries tracks the expiring keys of a mirror. A nil one copies no lifetimes.
type expiries struct {
	keys    map[string]expiringKey
	edited  map[string]kv.Rev // the latest changes, which a report on its way may not reflect
	pending map[string]bool   // keys whose copy may need another lifetime
	strays  map[string]bool   // keys that had a lifetime only in the copy when this was loaded

	reading clockReading // the latest of the source
	base    clockReading // for which all keys were last made pending
	since   uint64       // see expiryReport
}

// loadExpiries reads the lifetimes of the source and the copy.
func (m *mirror) loadExpiries(ctx context.Context) error {
	m.expiries = nil
	source, err := readExpiries(ctx, m.remote.keeper, m.from, 0)
	if errors.Is(err, ErrNotExported) { // a site may export only parts of its service catalogue
		return nil
	} else if err != nil {
		return err
	}
	copied, err := readExpiries(ctx, m.keeper, m.to, 0)
	if err != nil {
		return err
	}

	x := &expiries{keys: map[string]expiringKey{}, edited: map[string]kv.Rev{}, pending: map[string]bool{}, strays: map[string]bool{}}
	x.base = source.reading
	x.learn(source)
	for _, c := range copied.keys {
		if k, ok := x.keys[c.Key]; ok {
			k.ends = copied.reading.when(c.Expiry)
			x.keys[c.Key] = k
		} else {
			x.strays[c.Key] = true
		}
	}
	m.expiries = x
	return nil
}

// learn takes a report of the source.
func (x *expiries) learn(r expiryReport) {
	for _, k := range r.keys {
		if rev := kv.Rev(k.Rev); rev >= x.edited[k.Key] {
			x.keys[k.Key] = expiringKey{rev, k.Expiry, x.keys[k.Key].ends}
			x.pending[k.Key] = true
		}
	}
	maps.DeleteFunc(x.edited, func(_ string, rev kv.Rev) bool { return rev <= r.rev })

	x.reading, x.since = r.reading, r.since
	if x.reading.driftsFrom(x.base) {
		x.base = x.reading
		for key := range x.keys {
			x.pending[key] = true
		}
	}
}

// note takes a change of the source, unless a report has been ahead of it.
func (x *expiries) note(e edit) {
	switch k := x.keys[e.key]; {
	case e.rev <= k.rev:
	case e.expiry.Due == 0:
		delete(x.keys, e.key)
	default:
		x.keys[e.key] = expiringKey{e.rev, e.expiry, k.ends}
	}
}

// write notes an edit that is about to be committed, and returns the lifetime of its copy, or 0.
func (x *expiries) write(e edit) time.Duration {
	if x == nil {
		return 0
	}
	x.note(e)
	if e.rev != 0 {
		x.edited[e.key] = e.rev
	}
	k, ok := x.keys[e.key]
	if !ok {
		return 0
	}
	lifetime := x.lifetime(k)
	k.ends = time.Now().Add(lifetime)
	x.keys[e.key] = k
	return lifetime
}

// lifetime returns how long the copy of k should live from now.
func (x *expiries) lifetime(k expiringKey) time.Duration {
	return max(time.Until(x.reading.when(k.expiry)), 0) + expiryMargin
}

// has reports whether a key expires at the source.
func (x *expiries) has(key string) bool { return x != nil && x.keys[key].rev != 0 }

// isStray reports whether a key expires in the copy, but not at the source.
func (x *expiries) isStray(key string) bool { return x != nil && x.strays[key] && !x.has(key) }

// pollExpiries reports the touches at the source until ctx ends.
func (m *mirror) pollExpiries(ctx context.Context, since uint64, reports chan<- expiryReport) {
	for wait.Sleep(ctx, expiryPoll) {
		r, err := readExpiries(ctx, m.remote.keeper, m.from, since)
		if err != nil {
			if ctx.Err() == nil && m.warned.Allow("poll", time.Minute) {
				m.log.Warn("a mirror cannot renew its expiring keys and tries again", "error", err)
			}
			continue
		}
		select {
		case reports <- r:
			since = r.since
		case <-ctx.Done():
		}
	}
}

// renew corrects the lifetimes of some pending keys, and reports whether more are pending.
func (m *mirror) renew(ctx context.Context) (more bool, _ error) {
	x := m.expiries
	if x == nil || len(x.pending) == 0 {
		return false, nil
	}

	var touches sync.WaitGroup
	errs, started := make([]error, maxRenewals), 0
	for key := range x.pending {
		if started == maxRenewals {
			break
		}
		delete(x.pending, key)
		k, ok := x.keys[key]
		lifetime := x.lifetime(k)
		ends := time.Now().Add(lifetime)
		// A newer revision gets its lifetime when it is copied.
		if !ok || k.rev > m.cursor.Load().Rev || ends.Sub(k.ends).Abs() <= expirySlack {
			continue
		}

		k.ends = ends
		x.keys[key] = k
		failed := &errs[started]
		started++
		touches.Go(func() { _, *failed = m.local.Touch(ctx, m.to+key, kv.Retain(lifetime), m.guard) })
	}
	touches.Wait()

	for _, err := range errs {
		if err != nil && !errors.Is(err, kv.ErrNotFound) { // checkCopy finds out why the key is gone
			return false, fmt.Errorf("renew the copy: %w", err)
		}
	}
	return len(x.pending) > 0, nil
}
