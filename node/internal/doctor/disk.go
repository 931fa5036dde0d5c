package doctor

import (
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/lag"
)

// hungDisk is the time for an fsync from which a voter is of no use to a quorum.
const hungDisk = 10 * time.Second

// checkDisks warns of slow and hung disks. A disk that is full or has failed has its own finding.
func (e *examination) checkDisks() {
	for _, v := range e.views {
		if v.Raft.Fsync < lag.SlowDisk || v.fault() != "" {
			continue
		}
		advice := "Check what else uses that disk, and its I/O limits. If it stays slow, use a faster disk or longer leases."
		if e.late(v.name) {
			advice = e.delayAdvice([]string{v.name})
		}
		if v.Raft.Fsync >= hungDisk && slices.Contains(e.Raft.Voters, v.name) {
			advice = e.hungVoterAdvice(v.name)
		}
		e.report(Warning, "slow_disk", advice,
			"The disk of %s takes %s for an fsync. Writes and lease renewals wait for the disks of the leader and of a majority.",
			v.name, display.Duration(v.Raft.Fsync))
	}
}

// hungVoterAdvice is for a voter that gossip shows as alive, so that the cluster never replaces it by itself.
func (e *examination) hungVoterAdvice(name string) string {
	const check = "Check that disk and its mount, and keep the data directory. "
	healthyStandby := slices.ContainsFunc(e.views, func(v *nodeView) bool {
		return v.err == nil && v.NotReady == "" && v.Raft.Fsync < hungDisk && slices.Contains(e.Raft.Standbys, v.name)
	})
	switch demote := Command("voters demote", name); {
	case e.NoQuorum != nil:
		return check + "The vote cannot be moved without a quorum, so also start any stopped voters."
	case healthyStandby:
		return check + "The node keeps its vote while the disk hangs, so run " + demote + " to give that to a standby."
	default:
		return check + "The node keeps its vote while the disk hangs, so start another node, and run " + demote + " once that is a standby."
	}
}
