package voter

import (
	"time"

	"github.com/clatter-go/clatter/internal/forming"
)

// Epoch returns the epoch of the replica's group. It reports false until a newcomer has heard from a leader.
func (v *Voter) Epoch() (uint64, bool) {
	if epoch := v.epochOfGroup.Load(); epoch != nil {
		return *epoch, true
	}
	return 0, false
}

// ofGroup reports whether a Raft message with that term is of the replica's group. The first term that a
// replica sees binds it. Two groups of one cluster would otherwise depose each other's leaders, and mix
// their logs.
func (v *Voter) ofGroup(term uint64) bool {
	if term == 0 { // a request for a read index has none
		return true
	}
	epoch := forming.EpochOf(term)
	if v.epochOfGroup.Load() == nil && v.epochOfGroup.CompareAndSwap(nil, new(epoch)) {
		v.hint.Confine(new(epoch))
	}
	return *v.epochOfGroup.Load() == epoch
}

// LongestLease returns the longest lease of the open sessions, up to forming.MaxLease.
func (v *Voter) LongestLease() time.Duration {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.machine.LongestLease(forming.MaxLease)
}
