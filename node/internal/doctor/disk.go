package doctor

import (
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/lag"
)

// checkDisks warns of slow disks. A disk that is full or has failed has its own finding.
func (e *examination) checkDisks() {
	for _, v := range e.views {
		if v.Raft.Fsync < lag.SlowDisk || v.fault() != "" {
			continue
		}
		advice := "Check what else uses that disk, and its I/O limits. If it stays slow, use a faster disk or longer leases."
		if e.late(v.name) {
			advice = e.delayAdvice([]string{v.name})
		}
		e.report(Warning, "slow_disk", advice,
			"The disk of %s takes %s for an fsync. Writes and lease renewals wait for the disks of the leader and of a majority.", v.name, display.Duration(v.Raft.Fsync))
	}
}
