package site

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
	"time"

	"github.com/clatter-go/clatter/membership"
)

// Service records cannot expire in a site without a quorum. Its gateways then add their gossip's
// view to their probes' answers, so that callers in other sites drop the instances of dead nodes.
const (
	// livenessAfterOutage is how long that goes on with a leader, while those records expire.
	livenessAfterOutage = time.Minute
	// maxLive is the size of the largest site that is described.
	maxLive = 4096
)

// liveSet holds the sorted checksums of a site's live nodes, whose names need not be exported. An
// empty one says nothing.
type liveSet []uint32

func nodeChecksum(name string, boot uint64) uint32 {
	return crc32.ChecksumIEEE(binary.BigEndian.AppendUint64([]byte(name), boot))
}

func (s liveSet) excludes(name string, boot uint64) bool {
	_, found := slices.BinarySearch(s, nodeChecksum(name, boot))
	return len(s) > 0 && !found
}

// liveNodes returns what the gateway tells other sites. It is not sorted yet.
func (g *gateway) liveNodes() (live []uint32) {
	if last := g.outage.Load(); last == nil || time.Since(*last) > livenessAfterOutage {
		return nil
	}
	for m := range g.node.Members() {
		if m.State == membership.StateAlive {
			live = append(live, nodeChecksum(m.Name, m.Boot))
		}
	}
	return live
}

// liveOver returns the nodes that any path of rank r lists as alive.
func liveOver(all map[string]*path, r rank, now time.Time) (live liveSet) {
	for _, p := range all {
		if p.rank(now) == r {
			live = append(live, p.live...)
		}
	}
	slices.Sort(live)
	if live = slices.Compact(live); len(live) > maxLive {
		return nil
	}
	return live
}
