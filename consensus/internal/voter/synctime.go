package voter

import (
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/lag"
)

// syncMemory is how long a sync counts toward the typical time, and the pause between two warnings.
const syncMemory = time.Minute

// syncTimes holds the durations of the latest syncs of the log, each with the write before it.
type syncTimes struct {
	latest [7]time.Duration
	next   int // index in latest
	last   time.Time
}

func (s *syncTimes) add(took time.Duration, now time.Time) {
	s.latest[s.next], s.last = took, now
	s.next = (s.next + 1) % len(s.latest)
}

// typical returns the median, which a single slow sync does not raise, or 0 if the log is idle.
func (s *syncTimes) typical() time.Duration {
	if time.Since(s.last) > syncMemory {
		return 0
	}
	sorted := s.latest
	slices.Sort(sorted[:])
	return sorted[len(sorted)/2]
}

// newest returns the duration of the last sync, however long ago that was.
func (s *syncTimes) newest() time.Duration { return s.latest[(s.next+len(s.latest)-1)%len(s.latest)] }

// reportSyncTime tells the replica the longest of the typical, the last and the present sync. One slow sync counts,
// because it only postpones a handover to this node until the next one. The loop calls it.
func (v *Voter) reportSyncTime() {
	took := max(v.stall.typical(), v.stall.newest(), v.stall.age())
	v.loop.rep.SyncTime(uint64(took), took >= lag.SlowDisk)
}

// SyncTime returns how long a write and sync of the log typically takes. While the disk hangs, it is
// the age of the sync in progress.
func (v *Voter) SyncTime() time.Duration {
	if v.quiet.Load() && !v.poisoned() {
		return max(v.stall.typical(), v.stall.age())
	}
	return v.stall.typical()
}

// noteSlowDisk records and logs a sync time that the scheduling delay does not explain. The loop calls it.
func (v *Voter) noteSlowDisk() {
	took, allowance := v.SyncTime(), v.diskAllowance()
	slow := took >= lag.SlowDisk+allowance
	v.slowDisk.Store(slow || v.stall.age() > v.pace.DiskStall+allowance)
	if !slow || time.Since(v.loop.warnedOfDisk) < syncMemory {
		return
	}
	v.loop.warnedOfDisk = time.Now()
	v.cfg.Logger.Warn("consensus: the disk is slow, which can delay writes and lease renewals; check what else uses it, and its I/O limits",
		"node", v.cfg.Name, "fsync", took.Round(time.Millisecond))
}
