package consensus

import (
	"fmt"
	"slices"
	"sort"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/version"
)

// versions is what a node knows about the cluster version.
type versions struct {
	level int          // of this build
	known atomic.Int32 // the highest committed version that this node has seen; 0 if none

	// young is true if this process started without a cluster, until it sees a node that is older
	// or holds the version. A cluster that such a node has bootstrapped has no build to roll back to.
	young atomic.Bool
}

func (vs *versions) cluster() int { return int(vs.known.Load()) }

// learn records a committed cluster version, and reports whether it is higher than any before.
func (vs *versions) learn(v int) bool {
	for known := vs.known.Load(); int32(v) > known; known = vs.known.Load() {
		if vs.known.CompareAndSwap(known, int32(v)) {
			return true
		}
	}
	return false
}

// noteOlderMembers ends the shortcut for new clusters if a member needs or wants an older version.
func (vs *versions) noteOlderMembers(members []Peer) {
	if slices.ContainsFunc(members, func(p Peer) bool { return p.outdated(vs.level) || p.FinalizeAfter < 0 }) {
		vs.young.Store(false)
	}
}

// versionGrace is how long gossip may take to describe a node that has just started.
func (p Pace) versionGrace() time.Duration { return max(3*time.Second, 5*p.election()) }

// buildLevel is 0 for a node that has not announced itself yet. The first release announces a
// Raft ID but no level.
func (a *Announcement) buildLevel() int {
	if a.BuildLevel == 0 && a.RaftID != 0 {
		return version.First
	}
	return int(a.BuildLevel)
}

// outdated reports whether the node is known not to support cluster version v.
func (a *Announcement) outdated(v int) bool { return a.buildLevel() != 0 && a.buildLevel() < v }

// blockers returns the nodes that keep the cluster below version to, by name: living members that
// do not support it, and Raft members that are down, since they may return with an older build.
// With holds, members that are configured to hold the version count too.
func blockers(to int, members []Peer, seats []machine.Seat, holds bool) []Blocker {
	var all []Blocker
	for _, p := range members {
		switch level := p.buildLevel(); {
		case level == 0:
			all = append(all, Blocker{p.Name, 0, "is still starting"})
		case level < to:
			all = append(all, tooOld(p.Name, level))
		case holds && p.FinalizeAfter < 0:
			all = append(all, Blocker{p.Name, level, "holds the version with a negative FinalizeAfter (call Admin.Finalize)"})
		}
	}
	for _, s := range seats {
		up := slices.ContainsFunc(members, func(p Peer) bool { return p.RaftID == s.ID })
		if !up && !slices.ContainsFunc(all, func(b Blocker) bool { return b.Node == s.Name }) {
			all = append(all, Blocker{s.Name, 0, "is a voter or standby that is down (start it, or call Admin.Remove)"})
		}
	}
	return sortedBlockers(all)
}

func sortedBlockers(all []Blocker) []Blocker {
	sort.Slice(all, func(i, j int) bool { return all[i].Node < all[j].Node })
	return all
}

func tooOld(node string, level int) Blocker {
	return Blocker{node, level, fmt.Sprintf("has build level %d (upgrade it)", level)}
}
