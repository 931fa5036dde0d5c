package membership

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/display"
)

const (
	// lookupTimeout allows for a silent name server on each of several search domains.
	lookupTimeout = 45 * time.Second
	// keepLookup, from the start of a lookup, lasts until the next one has ended.
	keepLookup = 2*lookupTimeout + 2*retryMost
)

// lookups lets the DNS lookups of one source outlast a round of discovery. A resolver turns to its
// second server only after 5 s, so a lookup that ended with its round would never get there.
// The zero value is ready for use.
type lookups struct {
	running sync.WaitGroup

	mu     sync.Mutex
	slots  chan struct{}
	byName map[question]*lookup
	oldest time.Time // when this round began, or the oldest lookup whose result it has used
}

type question struct {
	name string
	srv  bool
}

type records struct {
	ips     []netip.Addr
	targets []*net.SRV
}

type lookupResult struct {
	records
	err   error
	began time.Time
}

type lookup struct {
	lookupResult // only began is set before done is closed
	done         chan struct{}
	late         *lookupResult // of the lookup before, if that outlasted its round
	ended        bool          // guarded by lookups.mu
}

// lookupRound travels in the context, because nested sources are called through [Discoverer].
type lookupRound struct {
	*lookups
	life context.Context
}

type lookupRoundKey struct{}

// beginRound returns the context for a round. Its lookups run until life ends, whatever deadline the round gets.
func (l *lookups) beginRound(life context.Context) context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.oldest = time.Now()
	maps.DeleteFunc(l.byName, func(_ question, k *lookup) bool { return time.Since(k.began) > keepLookup })
	return context.WithValue(life, lookupRoundKey{}, lookupRound{l, life})
}

// asked returns a time before all the lookups that the last round has used.
func (l *lookups) asked() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.oldest
}

// lookUp waits for query until ctx ends, and then returns the late result of the previous query, if there is one.
func lookUp(ctx context.Context, q question, query func(context.Context) (records, error)) (records, error) {
	r, inRound := ctx.Value(lookupRoundKey{}).(lookupRound)
	if !inRound {
		return query(ctx)
	}
	k, started := r.start(q, query)
	select {
	case <-k.done:
	case <-ctx.Done():
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	result := k.late
	if k.ended {
		result = &k.lookupResult
		if started && ctx.Err() == nil {
			delete(r.byName, q) // it was not late
		}
	}
	if result == nil {
		return records{}, fmt.Errorf("lookup %s: no name server has answered yet: %w", display.Quote(q.name), context.Cause(ctx))
	}
	if result.began.Before(r.oldest) {
		r.oldest = result.began
	}
	return result.records, result.err
}

// start returns the running lookup of q, and starts one if there is none.
func (r lookupRound) start(q question, query func(context.Context) (records, error)) (k *lookup, started bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byName == nil {
		r.byName, r.slots = map[question]*lookup{}, make(chan struct{}, maxLookups)
	}
	before := r.byName[q]
	if before != nil && !before.ended {
		return before, false
	}
	k = &lookup{began: time.Now(), done: make(chan struct{})}
	if before != nil {
		k.late = new(before.lookupResult) // a copy, so that lookups form no chain
	}
	r.byName[q] = k
	r.running.Go(func() {
		ctx, cancel := context.WithTimeout(r.life, lookupTimeout)
		defer cancel()
		r.slots <- struct{}{}
		found, err := query(ctx)
		<-r.slots
		r.mu.Lock()
		defer r.mu.Unlock()
		k.records, k.err, k.ended = found, err, true
		close(k.done)
	})
	return k, true
}
