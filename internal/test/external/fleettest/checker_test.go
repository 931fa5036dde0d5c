package fleettest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
)

const (
	historyKey = "history" // written once; a group that lacks it has started empty
	holdTime   = 4 * time.Second
	writeEvery = 700 * time.Millisecond
)

// checker is the program that every pod runs, and the judge of what the pods observe.
type checker struct {
	fleet   *fleet
	writers atomic.Int64

	hasHistory atomic.Bool // historyKey must exist
	mayLose    atomic.Bool // recent writes may be lost since the last call of checkWrites
	stranded   atomic.Bool // the history is on replicas that wait for an operator

	mu       sync.Mutex
	holds    map[*process]*lock.Hold
	token    uint64          // the highest so far
	tokens   map[uint64]bool // not even two groups that serve at once share one
	acked    map[string]int  // the last acknowledged value of each key
	reported map[string]bool
}

func newChecker(f *fleet) *checker {
	return &checker{fleet: f, holds: map[*process]*lock.Hold{}, tokens: map[uint64]bool{}, acked: map[string]int{}, reported: map[string]bool{}}
}

// violation fails the test, once for each format. c.mu is held.
func (c *checker) violation(format string, args ...any) {
	if !c.reported[format] {
		c.reported[format] = true
		c.fleet.journal.event("VIOLATION: "+format, args...)
		c.fleet.t.Errorf(format, args...)
	}
}

// work uses the cluster until ctx ends.
func (c *checker) work(ctx context.Context, p *process) {
	if c.fleet.idle {
		<-ctx.Done()
		return
	}
	var wg sync.WaitGroup
	wg.Go(func() { c.compete(ctx, p) })
	c.write(ctx, p)
	wg.Wait()
}

// compete takes the lock again and again, so that each group nearly always has a holder.
func (c *checker) compete(ctx context.Context, p *process) {
	for sleep(ctx, 100*time.Millisecond) {
		hold, err := p.Mutex("m").Lock(ctx)
		if err != nil {
			continue
		}
		c.granted(p, hold)
		held, cancel := context.WithCancel(hold.Context())
		stop := context.AfterFunc(ctx, cancel)
		sleep(held, holdTime)
		stop()
		cancel()
		_ = hold.Unlock(ctx) // the hold ends locally in any case
	}
}

// granted checks a new hold. Every overlap of two holds begins with a grant.
func (c *checker) granted(p *process, hold *lock.Hold) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !hold.Valid() || !p.running() {
		return
	}
	token := uint64(hold.Token())
	if !c.fleet.exposure.allowsTwoHolders() {
		for other, earlier := range c.holds {
			if other.running() && earlier.Valid() {
				c.violation("%s got the lock while %s holds it", p.pod, other.pod)
			}
		}
		if c.fleet.store && token <= c.token {
			c.violation("%s got token %d after %d", p.pod, token, c.token)
		}
	}
	if c.fleet.store && c.tokens[token] {
		c.violation("%s got token %d, which was granted before", p.pod, token)
	}
	c.holds[p], c.token, c.tokens[token] = hold, max(c.token, token), true
}

// write counts up a key of the process's own, and checks that its group has the history.
func (c *checker) write(ctx context.Context, p *process) {
	key := fmt.Sprintf("%s/%d", p.pod, c.writers.Add(1))
	for n := 1; ctx.Err() == nil; n++ {
		expected := c.hasHistory.Load() && (p.sawHistory.Load() || !c.stranded.Load())
		_, err := p.KV("").Get(ctx, historyKey)
		if err == nil {
			p.sawHistory.Store(true)
		} else if errors.Is(err, kv.ErrNotFound) && expected {
			c.servedEmpty(p)
		}
		if _, err := p.KV("").Put(ctx, key, []byte(strconv.Itoa(n))); err == nil {
			c.mu.Lock()
			c.acked[key] = n
			c.mu.Unlock()
		}
		sleep(ctx, writeEvery)
	}
}

func (c *checker) servedEmpty(p *process) {
	c.mu.Lock()
	defer c.mu.Unlock()
	// Even a second group restores the history if there is a store.
	if c.hasHistory.Load() && (c.fleet.store || !c.fleet.exposure.allowsTwoHolders()) {
		c.violation("%s serves an empty state", p.pod)
	}
}

// noteRescueAdvice records whether a replica asks an operator to restore its state. Without a store, an
// empty cluster that the faults allowed goes on serving for that long: see "Known limits" in docs/operate/without-disks.md.
func (c *checker) noteRescueAdvice(asked bool) {
	allowed := c.stranded.Load() || c.fleet.exposure.allowsTwoHolders()
	c.stranded.Store(asked && allowed && !c.fleet.store)
}

// checkHistory requires the history to be in the cluster of p, or begins a new one if it could be lost.
func (c *checker) checkHistory(ctx context.Context, p *process) {
	if c.hasHistory.Load() {
		_, err := p.KV("").Get(ctx, historyKey)
		require.NoError(c.fleet.t, err, "the cluster that remains must have the history")
		return
	}
	_, err := p.KV("").Put(ctx, historyKey, nil)
	require.NoError(c.fleet.t, err)
	if c.fleet.wait(2 * writeEvery); c.fleet.store {
		c.fleet.wait(backupInterval)
	}
	c.hasHistory.Store(true)
}

// checkWrites requires every acknowledged write to be in the cluster of p, unless some could be lost.
func (c *checker) checkWrites(ctx context.Context, p *process) {
	c.mu.Lock()
	if c.mayLose.Swap(false) {
		clear(c.acked)
	}
	acked := maps.Clone(c.acked)
	c.mu.Unlock()
	for key, want := range acked {
		entry, err := p.KV("").Get(ctx, key)
		require.NoError(c.fleet.t, err, "an acknowledged write of %s is lost", key)
		got, err := strconv.Atoi(string(entry.Value))
		require.NoError(c.fleet.t, err)
		require.GreaterOrEqual(c.fleet.t, got, want, "an acknowledged write of %s is lost", key)
	}
}
