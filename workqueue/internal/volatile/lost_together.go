package volatile

import "time"

const (
	reportedLosses = 3
	reportedFor    = time.Hour // after the last loss, because a task may run for days
)

// lostTogether reports whether the task has recently lost several workers in a row, and not all of them
// alone. The shard is locked.
func (s *shard) lostTogether(r *record) bool {
	ls := s.losses[r]
	if ls == nil || !ls.shared || r.withheld() || time.Since(ls.lastAt) > reportedFor {
		return false
	}
	inARow := int(r.crashes)
	if ls.uncharged {
		inARow++
	}
	return inARow >= reportedLosses
}

func (v *Queue) countLostTogether() (n int) {
	for i := range v.shards {
		sh := &v.shards[i]
		sh.mu.Lock()
		for r := range sh.losses {
			if sh.lostTogether(r) {
				n++
			}
		}
		sh.mu.Unlock()
	}
	return n
}
