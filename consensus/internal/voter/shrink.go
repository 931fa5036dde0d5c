package voter

import (
	"context"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/internal/wait"
)

const (
	shrinkAfter  = 20 * time.Second // how long a fall in size must last when few entries arrive
	reclaimEvery = 5 * time.Second
)

// shrinkage decides when the state has become so much smaller that a snapshot frees storage. Sizes are
// the machine's estimates. Replaying the log rebuilds it after a restart.
type shrinkage struct {
	saved int64 // size at the last snapshot
	peak  int64 // largest size since then

	fell    time.Time // since when the state has been small; zero if it is not
	entries int       // applied since then
}

// observe notes the size after some more entries, and reports whether a snapshot is due. The fall must
// last, so that a queue which fills and drains all the time causes none.
func (s *shrinkage) observe(r config.Retention, size int64, entries int) bool {
	s.peak = max(s.peak, size)
	inSnapshot := s.saved-size >= max(r.Snapshot/4, s.saved/8)
	inLog := s.peak-size >= max(r.Snapshot/2, s.peak/2)
	switch {
	case !inSnapshot && !inLog:
		s.fell = time.Time{}
		return false
	case s.fell.IsZero():
		s.fell, s.entries = time.Now(), 0
	}
	s.entries += entries
	return s.entries >= r.Entries/2 || time.Since(s.fell) >= shrinkAfter
}

// reclaimer frees storage while no entries arrive. It has the applier consider a snapshot, and drops
// log that the last snapshot left behind, for a follower that lagged or because of a crash.
func (v *Voter) reclaimer(ctx context.Context) {
	for wait.Sleep(ctx, reclaimEvery) && !v.poisoned() {
		v.applies.Ready.Notify()
		v.dropBody()
		if err := v.trimLog(); err != nil {
			v.poison(fmt.Errorf("compact the log: %w", err))
		}
	}
}

func (v *Voter) trimLog() error {
	last, err := v.log.Snapshot()
	if err != nil {
		return err
	}
	index := last.GetMetadata().GetIndex()
	to := v.compactable(index)
	if view := v.view.Load(); view.elected {
		to = min(to, view.match) // only a new snapshot cuts off a follower that is catching up
	}
	v.snap.mu.Lock()
	running := v.snap.running // it ends with a compaction
	v.snap.mu.Unlock()
	if running || !v.log.CanCompact(to) || !v.heeds(index) {
		return nil
	}
	return v.log.Compact(to)
}
