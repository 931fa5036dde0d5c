package fleettest

import (
	"sync"
	"time"
)

const (
	// mergeTime is how long two groups may both serve after they could have learned of each other.
	mergeTime = 30 * time.Second

	// claimSilence is the least time from the failure of a store to the start of a second group. That takes
	// 15 s without a write of the claim, of which 5 s may have passed before.
	claimSilence = 10 * time.Second
)

// hazard is a way in which one node can be hidden from another.
type hazard int

const (
	silence   hazard = iota // a running node does not answer
	wrongList               // the seeds omit a running node
	noClaim                 // a node cannot renew or read a claim
	hazards
)

// exposure knows when the set-up and the faults allow two groups. That takes a failure of every defense
// at once: a running node is silent, no complete list makes the others wait for it, and no store tells
// them of it.
type exposure struct {
	setup setup

	mu     sync.Mutex
	active [hazards]int
	began  time.Time // when the last exposure began
	ended  time.Time // when the last one that was long enough ended
}

// begin records a hazard until end is called.
func (e *exposure) begin(h hazard) (end func()) {
	e.change(h, 1)
	return func() { e.change(h, -1) }
}

func (e *exposure) change(h hazard, by int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.exposed() {
		e.began = time.Now()
	} else if e.longEnough() {
		e.ended = time.Now()
	}
	e.active[h] += by
}

func (e *exposure) exposed() bool {
	s := e.setup
	return e.active[silence] > 0 && (!s.joinComplete || e.active[wrongList] > 0) && (!s.store || e.active[noClaim] > 0)
}

// longEnough reports whether the current exposure has outlasted the wait of a new group.
func (e *exposure) longEnough() bool {
	switch {
	case e.setup.store:
		return time.Since(e.began) >= claimSilence
	case e.setup.list == partialJoin || e.active[wrongList] > 0:
		return true
	}
	return time.Since(e.began) >= sessionTTL
}

// allowsTwoHolders reports whether two groups may serve at this moment.
func (e *exposure) allowsTwoHolders() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return !e.setup.strict && (e.exposed() && e.longEnough() || time.Since(e.ended) <= mergeTime)
}

// mayLeadToTwoGroups reports whether a second group may exist now, or if the current faults go on.
func (e *exposure) mayLeadToTwoGroups() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.exposed() || time.Since(e.ended) <= mergeTime
}

func (e *exposure) has(h hazard) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.active[h] > 0
}
