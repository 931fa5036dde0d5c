package bootstrap

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/core/founding"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/forming"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/transport"
)

// StoredCluster returns the cluster that a directory belongs to, as [config.Announcement].Cluster
// names it, or 0 if it belongs to none. The arguments are [config.Config].FS and [config.Config].Dir. A node
// calls it before it talks to any peer. It changes nothing in the directory.
func StoredCluster(fsys vfs.FS, dir string) (uint64, error) {
	if dir == "" {
		return 0, nil
	}
	if fsys == nil {
		fsys = vfs.OS()
	}
	id, err := (&Store{FS: fsys, dir: dir}).Load()
	if err != nil || id.State.Decided == nil {
		return 0, err
	}
	return protocol.ClusterTag(id.State.Decided.Hash()), nil
}

// clusterToJoin returns the living peers of the cluster that a node without one should join.
// Of several clusters it is the one that has the most seeds, since those are what the operator
// named; among equals it is the first in peers.
func clusterToJoin(peers []config.Peer, seeds []netip.AddrPort) []config.Peer {
	peers = slices.DeleteFunc(slices.Clone(peers), func(p config.Peer) bool { return p.Cluster == 0 || p.Dead })
	named := map[uint64]int{}
	for _, p := range peers {
		if slices.Contains(seeds, p.Addr) {
			named[p.Cluster]++
		}
	}
	var best uint64
	for _, p := range peers {
		if best == 0 || named[p.Cluster] > named[best] {
			best = p.Cluster
		}
	}
	return slices.DeleteFunc(peers, func(p config.Peer) bool { return p.Cluster != best })
}

// bootstrapHold keeps a node from bootstrapping a second cluster beside one that exists.
type bootstrapHold struct {
	silentSince time.Time // since when some peer has announced nothing; zero if all have
	warned      bool      // errLockedOut has been logged
}

// reason returns why no cluster may be bootstrapped now, or nil.
//
// A living peer that names a cluster holds the bootstrap for as long as it lives. A peer that has
// announced nothing is still starting, and may be about to name one. It may also never run
// consensus, so that wait is bounded.
func (h *bootstrapHold) reason(peers []config.Peer, now time.Time) error {
	if err := clusterInSight(peers); err != nil {
		return err
	}
	i := slices.IndexFunc(peers, func(p config.Peer) bool { return p.RaftID == 0 && !p.Dead })
	if i < 0 {
		h.silentSince = time.Time{}
		return nil
	}
	if h.silentSince.IsZero() {
		h.silentSince = now
	}
	if now.Sub(h.silentSince) < founding.Settle {
		return fmt.Errorf("%s has not announced yet whether it belongs to a cluster", peers[i].Name)
	}
	return nil
}

// clusterInSight returns an error if a living peer belongs to a cluster.
func clusterInSight(peers []config.Peer) error {
	if i := slices.IndexFunc(peers, func(p config.Peer) bool { return p.Cluster != 0 && !p.Dead }); i >= 0 {
		return fmt.Errorf("%s belongs to a cluster, and this node has not been able to join it yet", peers[i].Name)
	}
	return nil
}

// refusal returns why this node takes no part in another node's proposal, or nil. The proposer has made the same
// check, but gossip adds peers one at a time, so it may have seen enough candidates before the member of a cluster.
func (f *Bootstrapper) refusal() error {
	if f.Genesis() != nil { // the answer tells the proposer of the decision
		return nil
	}
	return cmp.Or(f.lockedOut(), clusterInSight(f.withoutOrphans(f.cfg.Roster.Peers())))
}

// lockedOut returns an error if a peer has refused this node's build. That peer belongs to a cluster, although
// gossip cannot show it. The error lasts until a restart, because silence does not prove that the cluster has ended.
// The node may still join a cluster that accepts it. A member that this node has refused for its older build
// holds the bootstrap too, for as long as it answers.
func (f *Bootstrapper) lockedOut() error {
	switch {
	case f.cfg.Transport.TooOld() != nil:
		return errLockedOut
	case f.cfg.Transport.OlderPeer() != nil:
		return errOlderCluster
	}
	return nil
}

var errOlderCluster = errors.New("nodes of an older release are running, so this node bootstraps no cluster beside them: " +
	"stop or upgrade them")

var errLockedOut = errors.New("a cluster has refused this node because its build is too old, so it bootstraps no other: " +
	"upgrade it, or restart it if that cluster has stopped for good or is not the one to join")

// noteObjection keeps it for Why if a peer has answered a proposal with an error of lockedOut. It delays nothing.
func (f *Bootstrapper) noteObjection(peer string, err error) {
	if remote, ok := errors.AsType[*transport.RemoteError](err); ok && (remote.Message == errLockedOut.Error() || remote.Message == errOlderCluster.Error()) {
		why := fmt.Errorf("%s takes no part in the bootstrap, and says: %s", peer, remote.Message)
		f.objection.Store(&delay{why, time.Now().Add(callHold)})
	}
}

// callHold is how long a call from a member of a cluster holds the bootstrap. It outlasts a round of gossip's
// search for seeds, after which that member is a peer.
const callHold = 15 * time.Second

// delay is a reason not to bootstrap for some time.
type delay struct {
	why   error
	until time.Time
}

// Called records that a replica of a cluster has found this node at a seed address.
func (f *Bootstrapper) Called(from string) {
	f.called.Store(&delay{fmt.Errorf("%s belongs to a cluster, and this node has not been able to join it yet", from), time.Now().Add(callHold)})
}

// Outwait delays the bootstrap until the leases of a node of an earlier cluster have expired. All such delays end
// within the longest lease after the first, because a node that may not vote must not be able to prevent a bootstrap.
func (f *Bootstrapper) Outwait(holder string, lease time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.outwaitLimit.IsZero() {
		f.outwaitLimit = time.Now().Add(max(f.cfg.ReviveAfter, forming.MaxLease))
	}
	until := time.Now().Add(min(lease, time.Until(f.outwaitLimit)))
	if d := f.outwaited.Load(); d == nil || until.After(d.until) {
		f.outwaited.Store(&delay{fmt.Errorf("%s has outlived an earlier cluster, so the bootstrap waits for its leases to expire", holder), until})
	}
}

// delayed returns the reason for a delay that still lasts, or nil.
func (f *Bootstrapper) delayed() error {
	for _, d := range []*delay{f.called.Load(), f.outwaited.Load()} {
		if d != nil && time.Now().Before(d.until) && f.Genesis() == nil {
			return d.why
		}
	}
	return nil
}

// withoutOrphans leaves out the non-voters of a cluster without directories in which no living peer may vote.
// Such a cluster has no state that could be continued, so only their leases count.
func (f *Bootstrapper) withoutOrphans(peers []config.Peer) []config.Peer {
	if f.cfg.Dir != "" || f.cfg.ReviveAfter == 0 || f.rules.Expect == 0 {
		return peers
	}
	kept := map[uint64]bool{0: true}
	for _, p := range peers {
		// A directory can come back even if its node is dead. A state in memory needs a living node that may vote.
		kept[p.Cluster] = kept[p.Cluster] || !p.NoDir || (!p.Dead && !p.NonVoter)
	}
	return slices.DeleteFunc(slices.Clone(peers), func(p config.Peer) bool {
		if !kept[p.Cluster] && !p.Dead && f.outwaited.Load() == nil { // its call tells its own lease
			f.Outwait(p.Name, f.cfg.ReviveAfter)
		}
		return !kept[p.Cluster]
	})
}

// warnOfSilence logs that nodes without directories have bootstrapped although a seed did not answer.
func (f *Bootstrapper) warnOfSilence(r *founding.Rules) {
	ids := []founding.Identity{r.Self}
	for _, c := range r.Participants() {
		ids = append(ids, c.Identity)
	}
	inMemory := slices.ContainsFunc(ids, func(id founding.Identity) bool { return !id.Durable })
	if start, _ := r.Decide(ids); start.Silent != "" && inMemory && r.Lease > 0 {
		f.cfg.Logger.Warn("consensus: a new cluster was bootstrapped although not every seed has answered; "+
			"if nodes run there, two clusters exist until they meet: "+
			"check the network, and remove unused addresses from Join",
			"node", f.cfg.Name, "silent", start.Silent, "waited", r.Unchanged.Round(time.Second))
	}
}
