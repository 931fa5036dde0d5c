package config

import (
	"net/netip"
	"time"
)

// fullRoster is a Roster that knows more about its seeds and its load; see the same methods of membership.List.
type fullRoster interface {
	Backoff() time.Duration
	ListedSeeds() ([]netip.AddrPort, time.Time)
	Forwards() map[netip.AddrPort][]netip.AddrPort
	Rejoin(seed netip.AddrPort)
}

// Rejoin introduces this node to the one at a seed address, if the roster can.
func Rejoin(r Roster, seed netip.AddrPort) {
	if s, ok := r.(fullRoster); ok {
		s.Rejoin(seed)
	}
}

// ListedSeeds returns the seeds, and when their lookup began. The time is zero if some may be missing.
func ListedSeeds(r Roster) ([]netip.AddrPort, time.Time) {
	if s, ok := r.(fullRoster); ok {
		return s.ListedSeeds()
	}
	return r.Seeds(), time.Time{}
}

// Forwards returns the advertised addresses behind the seeds that are known to lead only to members.
func Forwards(r Roster) map[netip.AddrPort][]netip.AddrPort {
	if s, ok := r.(fullRoster); ok {
		return s.Forwards()
	}
	return nil
}

// Backoff returns how much longer to wait before a retry, which is 0 unless this process is short of CPU.
func Backoff(r Roster) time.Duration {
	if s, ok := r.(fullRoster); ok {
		return s.Backoff()
	}
	return 0
}
