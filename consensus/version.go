package consensus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"sync/atomic"

	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/version"
)

// ErrVersion reports that an operation needs a higher cluster version. Nothing has happened.
// The error is a *[VersionError].
var ErrVersion = errors.New("the cluster version is too low")

// VersionError says which cluster version an operation needs, and which nodes keep the cluster
// below it. It Is [ErrVersion].
type VersionError struct {
	Need, Have int

	// Blockers are sorted by name. There are none if the cluster is only waiting for FinalizeAfter
	// to pass.
	Blockers []Blocker
}

// Blocker is a node that keeps the cluster from moving to a higher version.
type Blocker struct {
	Node       string `msgpack:"n"`
	BuildLevel int    `msgpack:"l"` // the highest version that its build supports; 0 if unknown
	Reason     string `msgpack:"r"` // why it blocks and what to do, for people
}

// Error names both versions and the first ten blockers.
func (e *VersionError) Error() string {
	text := fmt.Sprintf("cluster version %d is required, but the cluster is at version %d", e.Need, e.Have)
	if len(e.Blockers) == 0 {
		return text + ": every node supports it, so call Admin.Finalize or wait for Config.FinalizeAfter"
	}
	return text + ": " + describe(e.Blockers)
}

// Is makes the error an ErrVersion.
func (e *VersionError) Is(target error) bool { return target == ErrVersion }

func describe(blockers []Blocker) string {
	const shown = 10
	var parts []string
	for _, b := range blockers[:min(len(blockers), shown)] {
		parts = append(parts, b.Node+" "+b.Reason)
	}
	if len(blockers) > shown {
		parts = append(parts, fmt.Sprintf("and %d more", len(blockers)-shown))
	}
	return strings.Join(parts, "; ")
}

// versions is what a node knows about the cluster version.
type versions struct {
	level int          // of this build
	known atomic.Int32 // the highest committed version that this node has seen; 0 if none

	// young is true if this process started without a cluster, until it sees a node that is older
	// or holds the version. A cluster that such a node has bootstrapped has no build to roll back to.
	young atomic.Bool

	settled atomic.Bool // Ready has read the version once
}

// learnVersion records a committed cluster version. It may be called under the machine's lock.
func (e *Engine) learnVersion(v int) {
	for known := e.versions.known.Load(); int32(v) > known; known = e.versions.known.Load() {
		if e.versions.known.CompareAndSwap(known, int32(v)) {
			e.wake()
		}
	}
}

func (e *Engine) clusterVersion() int { return int(e.versions.known.Load()) }

// trackVersion learns the cluster version from gossip, which is how nodes without a replica follow
// it, and has the transport refuse builds that are too old for it.
func (e *Engine) trackVersion(ctx context.Context) {
	for enforced := version.First; ctx.Err() == nil; {
		own, others := e.changed(), e.cfg.Roster.Changed()
		if e.founder.genesis() == nil {
			own = e.founder.decided
		}
		members := e.members()
		e.noteOlderMembers(members)
		for _, p := range members {
			// The first release does not gossip the version, and can run only the first.
			if p.Spoken && p.Cluster == e.client.Genesis() {
				e.learnVersion(max(int(p.Version), version.First))
			}
		}
		if v := min(e.clusterVersion(), e.versions.level); v > enforced {
			enforced = v
			e.cfg.Transport.SetVersions(v, e.versions.level)
		}
		if enforced == e.versions.level && e.clusterVersion() > 0 {
			return
		}
		await(ctx, forever, own, others)
	}
}

// noteOlderMembers ends the shortcut for new clusters if a member needs or wants an older version.
func (e *Engine) noteOlderMembers(members []Peer) {
	if slices.ContainsFunc(members, func(p Peer) bool { return p.outdated(e.versions.level) || p.FinalizeAfter < 0 }) {
		e.versions.young.Store(false)
	}
}

// members returns this node and the living peers that belong to its cluster or may be about to.
func (e *Engine) members() []Peer {
	ours := e.client.Genesis()
	all := slices.DeleteFunc(e.cfg.Roster.Peers(), func(p Peer) bool {
		return p.Dead || ours != 0 && p.Phase == PhaseFormed && p.Cluster != ours
	})
	self := Peer{Name: e.cfg.Name, Announcement: e.founder.announcement()}
	e.announceVersion(&self.Announcement)
	return append(all, self)
}

// announceVersion fills in what gossip says about this node's build.
func (e *Engine) announceVersion(a *Announcement) {
	a.BuildLevel, a.FinalizeAfter = uint8(e.versions.level), e.cfg.FinalizeAfter
	if a.Spoken {
		a.Version = uint8(e.clusterVersion())
	}
}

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

// buildLevels returns the level of each living member that has announced one.
func (e *Engine) buildLevels() map[string]int {
	levels := map[string]int{}
	for _, p := range e.members() {
		if level := p.buildLevel(); level != 0 {
			levels[p.Name] = level
		}
	}
	return levels
}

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

// knownSeats returns the voters and standbys as far as this node knows them.
func (e *Engine) knownSeats() []machine.Seat {
	if v := e.member(); v != nil {
		return v.seats.Load().all
	}
	if told := e.told.Load(); told != nil {
		return told.all
	}
	return nil
}

// readVersion returns the cluster version linearizably.
func (e *Engine) readVersion(ctx context.Context) (int, error) {
	res, err := e.client.Query(ctx, &machine.Query{Kind: machine.QueryVersion})
	if err != nil {
		return 0, err
	}
	v := max(int(res.N), version.First) // a build of level 1 answers Unknown
	e.learnVersion(v)
	return v, nil
}

// RequireVersion returns nil if the cluster has reached version need, and otherwise a
// *[VersionError]. It is for packages that build primitives, which call it before they use a
// feature of that version. It asks the cluster only while this node knows of no such version, and
// can then fail like [Client.Query].
func (c *Client) RequireVersion(ctx context.Context, need int) error {
	e := c.engine
	if need <= max(e.clusterVersion(), version.First) {
		return nil
	}
	have, err := e.readVersion(ctx)
	if err != nil || have >= need {
		return err
	}
	return &VersionError{Need: need, Have: have, Blockers: blockers(need, e.members(), e.knownSeats(), true)}
}
