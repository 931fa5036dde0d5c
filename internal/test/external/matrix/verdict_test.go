package matrix

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node"
)

// A verdict collects the broken promises of one cell.
type verdict struct {
	stamps     atomic.Int64
	successes  atomic.Int64 // of steps
	manyQueues bool         // the cluster has more queues than a report lists
	disturbed  atomic.Bool  // transient faults delay commits and watches by seconds
	evicting   atomic.Bool  // the cluster forgets idle names to make room for accepted work
	abandoning atomic.Bool  // the contexts of steps end at random moments
	stalled    atomic.Bool  // most voters are cut off, for less than a lease

	mu           sync.Mutex
	broken       map[string]string // the first evidence for each promise
	checked      map[string]bool   // the promises that were tested
	allowed      []error
	expectations []expectation
	lostFrom     int64 // a restore may undo the writes between these stamps
	lostTo       int64
}

func newVerdict() *verdict { return &verdict{broken: map[string]string{}, checked: map[string]bool{}} }

// An expectation is a test that must pass at the end because of a call between two stamps.
type expectation struct {
	promise  string
	from, to int64
	test     func(context.Context, *node.Node) error
}

// stamp orders the events of a cell. The clock cannot do that, because it may be set back.
func (v *verdict) stamp() int64 { return v.stamps.Add(1) }

// check records a broken promise unless ok. The cell goes on either way.
func (v *verdict) check(promise string, ok bool, format string, args ...any) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.checked[promise] = true
	if !ok && v.broken[promise] == "" {
		v.broken[promise] = time.Now().UTC().Format("15:04:05.000 ") + fmt.Sprintf(format, args...)
	}
}

// allow lets calls fail with these errors from now on.
func (v *verdict) allow(errs ...error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.allowed = append(v.allowed, errs...)
}

func (v *verdict) allows(err error) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return errors.Is(err, errNotYet) || isAny(err, v.allowed)
}

func (v *verdict) expect(e expectation) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.checked[e.promise] = true
	v.expectations = append(v.expectations, e)
}

// due returns the expectations that no restore has cancelled.
func (v *verdict) due() []expectation {
	v.mu.Lock()
	all := slices.Clone(v.expectations)
	v.mu.Unlock()
	return slices.DeleteFunc(all, func(e expectation) bool { return v.rolledBack(e.from, e.to) })
}

// rollBack declares that what is written while f runs may be lost.
func (v *verdict) rollBack(f func()) {
	v.mu.Lock()
	v.lostFrom, v.lostTo = v.stamp(), 1<<62
	v.mu.Unlock()
	f()
	v.mu.Lock()
	v.lostTo = v.stamp()
	v.mu.Unlock()
}

func (v *verdict) rolledBack(from, to int64) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return from < v.lostTo && to > v.lostFrom
}

// mayRepeat reports whether leases may have been lost, after which the manual lets work run twice.
func (v *verdict) mayRepeat() bool { return v.allows(consensus.ErrSessionExpired) }
