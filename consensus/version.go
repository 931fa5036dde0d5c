package consensus

import (
	"context"
	"slices"

	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/version"
)

// learnVersion records a committed cluster version. It may be called under the machine's lock.
func (e *Engine) learnVersion(v int) {
	if e.versions.learn(v) {
		e.wake()
	}
}

// trackVersion learns the cluster version from gossip, which is how nodes without a replica follow
// it, and has the transport refuse builds that are too old for it.
func (e *Engine) trackVersion(ctx context.Context) {
	for enforced := version.First; ctx.Err() == nil; {
		own, others := e.changed(), e.cfg.Roster.Changed()
		if e.founder.genesis() == nil {
			own = e.founder.done()
		}
		members := e.members()
		e.versions.noteOlderMembers(members)
		for _, p := range members {
			// The first release does not gossip the version, and can run only the first.
			if p.Spoken && p.Cluster == e.client.Genesis() {
				e.learnVersion(max(int(p.Version), version.First))
			}
		}
		if v := min(e.versions.cluster(), e.versions.level); v > enforced {
			enforced = v
			e.cfg.Transport.SetVersions(v, e.versions.level)
		}
		if enforced == e.versions.level && e.versions.cluster() > 0 {
			return
		}
		await(ctx, forever, own, others)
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
		a.Version = uint8(e.versions.cluster())
	}
}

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

// knownSeats returns the voters and standbys as far as this node knows them.
func (e *Engine) knownSeats() []machine.Seat {
	if v := e.member(); v != nil {
		return v.Seats().all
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

// requireVersion is Client.RequireVersion.
func (e *Engine) requireVersion(ctx context.Context, need int) error {
	if need <= max(e.versions.cluster(), version.First) {
		return nil
	}
	have, err := e.readVersion(ctx)
	if err != nil || have >= need {
		return err
	}
	return &VersionError{Need: need, Have: have, Blockers: blockers(need, e.members(), e.knownSeats(), true)}
}
