package replica

const (
	// slowSync is the longest sync, in ns, that counts as slow rather than hung: 2 s and a margin.
	slowSync = 2500 * msec

	// slowMemory is how long a replica remembers that its disk has completed a slow sync.
	slowMemory = 60 * second
)

// watchdog tells a hung disk from a slow one.
type watchdog struct {
	age     uint64 // of the sync in progress, at the last call of WatchDisk
	busy    int    // consecutive calls that found a sync in progress
	stalled bool   // until that sync ends

	longest uint64 // the longest recent sync that has ended
	forget  uint64 // when longest no longer counts
}

// WatchDisk reports whether this replica must give up its leadership and go silent (protocol 8). The
// driver calls it before each Tick. age is how long the disk has owed an answer, or 0 if it is idle.
// limit is the stall limit. Both are in ns.
//
// A leader stalls at the limit only if the other voters can clearly do better without it. A disk that
// has recently completed a slow sync gets twice that time, so that disks with equal spikes do not pass
// the leadership around. Every replica stalls slowSync after the limit.
func (r *Replica) WatchDisk(age, limit uint64) (stalled bool) {
	w, hung := &r.watchdog, limit+slowSync
	if r.mono >= w.forget {
		w.longest = 0
	}
	if age < w.age {
		w.stalled = false
		if w.age <= hung && w.age >= w.longest/2 {
			w.longest, w.forget = max(w.longest, w.age), r.mono+slowMemory
		}
	}
	w.age = age
	w.busy++
	if age == 0 {
		w.busy = 0
	}
	// A disk that is only unusually slow counts if the others are faster, because otherwise no leader would do better.
	w.stalled = w.stalled || age > hung || (age > max(limit, 2*w.longest) && r.quorumIsAhead())
	return w.stalled
}
