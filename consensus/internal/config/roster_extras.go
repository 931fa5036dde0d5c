package config

import (
	"net/netip"
	"time"

	"github.com/clatter-go/clatter/internal/seam/optional"
)

// Rejoin introduces this node to the one at a seed address, if the roster can.
func Rejoin(r Roster, seed netip.AddrPort) {
	if s, ok := r.(optional.Seeds); ok {
		s.Rejoin(seed)
	}
}

// ListedSeeds returns the seeds, and when their lookup began. The time is zero if some may be missing.
func ListedSeeds(r Roster) ([]netip.AddrPort, time.Time) {
	if s, ok := r.(optional.Seeds); ok {
		return s.ListedSeeds()
	}
	return r.Seeds(), time.Unix(0, 0) // no lookup has failed, but the list is of unknown age
}

// Forwards returns the advertised addresses behind the seeds that are known to lead only to members.
func Forwards(r Roster) map[netip.AddrPort][]netip.AddrPort {
	if s, ok := r.(optional.Seeds); ok {
		return s.Forwards()
	}
	return nil
}

// Backoff returns how much longer to wait before a retry, which is 0 unless this process is short of CPU.
func Backoff(r Roster) time.Duration {
	if s, ok := r.(optional.Seeds); ok {
		return s.Backoff()
	}
	return 0
}
