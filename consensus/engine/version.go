package engine

import (
	"context"
	"net/netip"
	"slices"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/ask"
	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/internal/wait"
)

// learnVersion records a committed cluster version. It may be called under the machine's lock.
func (e *Engine) learnVersion(v int) {
	if e.versions.Learn(v) {
		e.wake()
	}
}

// trackVersion learns the cluster version from gossip, which is how nodes without a replica follow
// it. It lets calls leave once the version is high enough, and has the transport refuse builds that are too old for
// it.
func (e *Engine) trackVersion(ctx context.Context) {
	for enforced := version.First; ctx.Err() == nil; {
		own, others := e.changed(), e.cfg.Roster.Changed()
		if e.founder.Genesis() == nil {
			own = e.founder.Done()
		}
		members := e.members()
		e.versions.NoteOlderMembers(members)
		for _, p := range members {
			if p.Spoken && p.Cluster == e.client.Genesis() {
				e.learnVersion(int(p.Version))
			}
		}

		known := e.versions.Cluster()
		if known >= e.versions.Oldest() {
			e.driver.Open()
		}
		if v := min(known, e.versions.Level); v > enforced {
			enforced = v
			e.cfg.Transport.SetVersions(v, e.versions.Level)
		}
		if enforced == e.versions.Level && known > 0 {
			return
		}
		wait.Await(ctx, wait.Forever, own, others)
	}
}

// members returns this node and the living peers that belong to its cluster or may be about to.
func (e *Engine) members() []config.Peer {
	all := slices.DeleteFunc(e.ownPeers(), func(p config.Peer) bool { return p.Dead })
	self := config.Peer{Name: e.cfg.Name, Announcement: e.founder.Announcement()}
	e.announceVersion(&self.Announcement)
	return append(all, self)
}

// failedMembers returns the members that gossip lists as failed. They may only be cut off. One whose
// address a live member has taken over has ended, and is left out.
func (e *Engine) failedMembers() []config.Peer {
	peers := e.ownPeers()
	taken := map[netip.AddrPort]bool{e.cfg.Transport.Self().Addr: true}
	for _, p := range peers {
		if !p.Dead {
			taken[p.Addr] = true
		}
	}
	return slices.DeleteFunc(peers, func(p config.Peer) bool { return !p.Dead || taken[p.Addr] })
}

// ownPeers returns all peers except those of another cluster.
func (e *Engine) ownPeers() []config.Peer {
	ours := e.client.Genesis()
	return slices.DeleteFunc(e.cfg.Roster.Peers(), func(p config.Peer) bool {
		return ours != 0 && p.Phase == config.PhaseFormed && p.Cluster != ours
	})
}

// announceVersion fills in what gossip says about this node's build.
func (e *Engine) announceVersion(a *config.Announcement) {
	a.BuildLevel, a.FinalizeAfter = uint8(e.versions.Level), e.cfg.FinalizeAfter
	if a.Spoken {
		a.Version = uint8(e.versions.Cluster())
	}
}

// buildLevels returns the level of each living member that has announced one.
func (e *Engine) buildLevels() map[string]int {
	levels := map[string]int{}
	for _, p := range e.members() {
		if level := int(p.BuildLevel); level != 0 {
			levels[p.Name] = level
		}
	}
	return levels
}

// knownSeats returns the voters and standbys as far as this node knows them.
func (e *Engine) knownSeats() []command.Seat {
	if v := e.member(); v != nil {
		return v.Members().All
	}
	if told := e.told.Load(); told != nil {
		return told.All
	}
	return nil
}

// readVersion returns the cluster version linearizably.
func (e *Engine) readVersion(ctx context.Context) (int, error) {
	v, err := ask.Version().From(ctx, e.client)
	if err != nil {
		return 0, err
	}
	e.learnVersion(v)
	return v, nil
}

// requireVersion is Client.RequireVersion.
func (e *Engine) requireVersion(ctx context.Context, need int) error {
	if need <= max(e.versions.Cluster(), e.versions.Oldest()) { // calls wait for the latter
		return nil
	}
	if err := e.awaitOldest(ctx); err != nil {
		return err
	}

	have, err := e.readVersion(ctx)
	if err == nil && have < need && e.versions.Fresh.Load() {
		// The call may have come before Ready, when a new cluster is still setting its version.
		err = e.settleVersion(ctx)
		have = max(have, e.versions.Cluster())
	}
	if err != nil || have >= need {
		return err
	}
	blockers := config.Blockers(need, e.members(), e.knownSeats(), true)
	if len(blockers) == 0 {
		blockers = config.FailedHolders(e.failedMembers())
	}
	return &consensus.VersionError{Need: need, Have: have, Blockers: blockers}
}
