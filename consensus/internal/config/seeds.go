package config

import (
	"net/netip"
	"time"
)

// seedRoster is a Roster that knows more about its seeds; see the same methods of membership.List.
type seedRoster interface {
	ListedSeeds() ([]netip.AddrPort, time.Time)
	Forwards() map[netip.AddrPort][]netip.AddrPort
}

// ListedSeeds returns the seeds, and when their lookup began. The time is zero if some may be missing.
func ListedSeeds(r Roster) ([]netip.AddrPort, time.Time) {
	if s, ok := r.(seedRoster); ok {
		return s.ListedSeeds()
	}
	return r.Seeds(), time.Time{}
}

// Forwards returns the advertised addresses behind the seeds that are known to lead only to members.
func Forwards(r Roster) map[netip.AddrPort][]netip.AddrPort {
	if s, ok := r.(seedRoster); ok {
		return s.Forwards()
	}
	return nil
}
