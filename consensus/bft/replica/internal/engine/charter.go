package engine

import (
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/mesh"
)

// Only an amendment changes the charter in force. A configured charter with a
// higher version may be one that the replica has missed, or one that has not
// passed. It serves only to find the other replicas and to fetch their state.

// addressTrial is how long each of a replica's two addresses is tried.
const addressTrial = 5 * time.Second

// newestCharter returns the configured charter if it is ahead of the one in force.
func (e *Engine) newestCharter() bft.Charter {
	if applied := e.currentCharter(); applied.Version >= e.cfg.Charter.Version {
		return applied
	}
	return e.cfg.Charter
}

// setPeers admits the replicas of both charters, and those that an amendment
// has removed but that still vote on the next block.
func (e *Engine) setPeers(leaving []bft.Replica) {
	e.settingPeers.Lock()
	defer e.settingPeers.Unlock()
	first, second := e.currentCharter().Replicas, e.newestCharter().Replicas
	e.tryNewest = !e.tryNewest
	if e.tryNewest {
		first, second = second, first
	}
	var peers []mesh.Peer // of several with one key, the first counts
	links := e.mesh.Links()
	for _, r := range slices.Concat(first, second, leaving) {
		at := len(peers)
		if slices.ContainsFunc(links, func(l *mesh.Link) bool { return l.Name == r.Name && l.Addr == r.PeerAddr }) {
			at = 0
		}
		peers = slices.Insert(peers, at, mesh.Peer{Name: r.Name, Addr: r.PeerAddr, Key: r.Key})
	}
	e.mesh.SetPeers(peers)
}

// watchCharter warns while the configured charter is ahead, and alternates
// between the addresses that the two charters give an unconnected replica.
func (f *follower) watchCharter(c *chain) {
	applied := f.currentCharter()
	if applied.Version >= f.cfg.Charter.Version {
		return
	}
	if f.caughtUp.Load() && f.warnings.due("charter file") {
		f.log.Warn("the charter file is not in force, because no amendment has passed it; run 'clatter-bft amend', or restore the file",
			"file_version", f.cfg.Charter.Version, "charter_version", applied.Version)
	}
	if trial := time.Since(f.began) / addressTrial; c != nil && int64(trial) != f.trial {
		f.trial = int64(trial)
		c.updatePeers()
	}
}
