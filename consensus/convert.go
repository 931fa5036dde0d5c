package consensus

import (
	"errors"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/internal/outcome"
)

// The released types are declared in this package and converted at its boundary, because apidiff
// reports a type that becomes an alias for one in another package as an incompatible change.

// public converts an error of the internal packages to this package's type of the same name.
// Only a damaged file is ever reported wrapped.
func public(err error) error {
	switch e := err.(type) { //nolint:errorlint // converting a wrapped error would drop its wrappers
	case nil:
		return nil
	case *outcome.UnknownError:
		return (*UnknownError)(e)
	case *outcome.CompactedError:
		return (*CompactedError)(e)
	case *outcome.StaleError:
		return (*StaleError)(e)
	case *outcome.SeatError:
		return (*SeatError)(e)
	case *outcome.DamagedError:
		return (*DamagedError)(e)
	}
	if damage, ok := errors.AsType[*outcome.DamagedError](err); ok {
		return wrappedDamage{err, (*DamagedError)(damage)}
	}
	return err
}

// wrappedDamage is an error in which errors.As also finds a *DamagedError.
type wrappedDamage struct {
	error
	damage *DamagedError
}

func (e wrappedDamage) Unwrap() error { return e.error }

func (e wrappedDamage) As(target any) bool {
	found, ok := target.(**DamagedError)
	if ok {
		*found = e.damage
	}
	return ok
}

func (c *Config) inner() config.Config {
	inner := config.Config{
		Name: c.Name, Boot: c.Boot, Cluster: c.Cluster, FS: c.FS, Dir: c.Dir, Transport: c.Transport, Barred: c.Barred,
		Expect: c.Expect, Voters: c.Voters, Standbys: c.Standbys, ReplaceAfter: c.ReplaceAfter, FinalizeAfter: c.FinalizeAfter,
		FoundAlone: c.FoundAlone, NonVoter: c.NonVoter, Zone: c.Zone, OnLeader: c.OnLeader, Access: c.Access,
		Pace: config.Pace(c.Pace), Retain: config.Retention(c.Retain), Logger: c.Logger,
	}
	if c.Roster != nil {
		inner.Roster = innerRoster{c.Roster}
	}
	return inner
}

// innerRoster is a Roster as a config.Roster.
type innerRoster struct{ Roster }

func (r innerRoster) Peers() []config.Peer { return innerPeers(r.Roster.Peers()) }

func (r innerRoster) Announce(a config.Announcement) { r.Roster.Announce(Announcement(a)) }

// Strangers returns the nodes of other clusters, if the Roster keeps them out of Peers.
func (r innerRoster) Strangers() []config.Peer {
	if s, ok := r.Roster.(interface{ Strangers() []Peer }); ok {
		return innerPeers(s.Strangers())
	}
	return nil
}

func innerPeers(peers []Peer) []config.Peer {
	inner := make([]config.Peer, len(peers))
	for i, p := range peers {
		inner[i] = config.Peer{
			Name: p.Name, Boot: p.Boot, Addr: p.Addr, Zone: p.Zone, Dead: p.Dead, Leaving: p.Leaving,
			Announcement: config.Announcement(p.Announcement),
		}
	}
	return inner
}
