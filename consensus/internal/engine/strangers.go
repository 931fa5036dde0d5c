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
// started alone at first. A cluster without directories gives way to the other one, or outlasts it.
func (e *Engine) Strangers() (names []string) {
	for _, p := range e.strangers() {
		names = append(names, p.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (e *Engine) strangers() []config.Peer {
	g := e.founder.Genesis()
	if g == nil {
		return nil
	}
	own, seen := protocol.ClusterTag(g.Hash()), e.cfg.Roster.Peers()
	if r, ok := e.cfg.Roster.(strangerRoster); ok {
		seen = slices.Concat(seen, r.Strangers())
	}
	return slices.DeleteFunc(seen, func(p config.Peer) bool { return p.Cluster == 0 || p.Cluster == own || p.Dead || p.Leaving })
}

// warnOfStrangers logs whom Strangers has, each time that these are others.
func (e *Engine) warnOfStrangers(told []string) []string {
	now := e.Strangers()
	if len(now) > 0 && !slices.Equal(now, told) {
		e.cfg.Logger.Warn("consensus: nodes in sight belong to another cluster of the same name and secret, and stay apart unless the one that ranks lower has no data directories: check Join and Cluster, keep the data directories of both, and run 'clatter doctor'", "nodes", now)
	}
	return now
}
