package engine

import (
	"slices"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
)

// strangerRoster is a Roster that keeps the nodes of other clusters out of Peers and lists them
// separately.
type strangerRoster interface{ Strangers() []config.Peer }

// Strangers returns the living nodes in sight, by name, that belong to another cluster than this
// one, although name and secret are the same: both were founded, perhaps because a node was
// started alone at first. Two founded clusters never become one.
func (e *Engine) Strangers() (names []string) {
	g := e.founder.Genesis()
	if g == nil {
		return nil
	}
	own, seen := protocol.ClusterTag(g.Hash()), e.cfg.Roster.Peers()
	if r, ok := e.cfg.Roster.(strangerRoster); ok {
		seen = slices.Concat(seen, r.Strangers())
	}
	for _, p := range seen {
		if p.Cluster != 0 && p.Cluster != own && !p.Dead && !p.Leaving {
			names = append(names, p.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// warnOfStrangers logs whom Strangers has, each time that these are others.
func (e *Engine) warnOfStrangers(told []string) []string {
	now := e.Strangers()
	if len(now) > 0 && !slices.Equal(now, told) {
		e.cfg.Logger.Warn("consensus: nodes in sight belong to another cluster of the same name and secret, and never join this one: check Join and Cluster, keep the data directories of both, and run 'clatter doctor'", "nodes", now)
	}
	return now
}
