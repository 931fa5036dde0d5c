package machine

import (
	"math"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// HolderLeases returns, for each session that holds a lock, a permit or a leadership, how long that
// stays taken after the session's last renewal, including lock delays. The result is sorted.
func (m *Machine) HolderLeases() (leases []time.Duration) {
	for _, id := range table.SortedKeys(m.sessions.byID) {
		s, longest := m.sessions.byID[id], uint64(0)
		for r := s.bySeq.First; r != nil; r = r.siblings.Next {
			if r.token != 0 {
				longest = max(longest, s.LeaseEnd(r.detail().lockDelay))
			}
		}
		if longest > 0 {
			leases = append(leases, time.Duration(min(longest, math.MaxInt64)))
		}
	}
	slices.Sort(leases)
	return leases
}
