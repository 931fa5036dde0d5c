package bootstrap

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/founding"
	"github.com/clatter-go/clatter/internal/vfs"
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
}

// reason returns why no cluster may be bootstrapped now, or nil.
//
// A living peer that names a cluster holds the bootstrap for as long as it lives. A peer that has
// announced nothing may be about to name one, because nodes of the first release join gossip
// before they read their directory. It may also never run consensus, so that wait is bounded.
func (h *bootstrapHold) reason(peers []config.Peer, now time.Time) error {
	if i := slices.IndexFunc(peers, func(p config.Peer) bool { return p.Cluster != 0 && !p.Dead }); i >= 0 {
		return fmt.Errorf("%s belongs to a cluster, and this node has not been able to join it yet", peers[i].Name)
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
