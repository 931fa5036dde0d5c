package memwatch

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/seam/localstate"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/node/internal/stuck"
)

const stuckAdvice = "Start missing workers, or raise memory_bytes if all voters and standbys have the memory, before you delete anything. " +
	"'clatter doctor' has the commands; see docs/runbooks/full-cluster.md."

// Drain watches whether a full cluster drains. Every replica does so, and a new leader therefore knows what the old one did.
type Drain struct {
	report atomic.Pointer[stuck.Report]
}

// Stuck returns nil unless the cluster was stuck at the last observation.
func (d *Drain) Stuck() *stuck.Report { return d.report.Load() }

// Run observes the replica until ctx ends.
func (d *Drain) Run(ctx context.Context, log *slog.Logger, replica localstate.Replica) {
	var detector stuck.Detector
	var logged time.Time

	for wait.Sleep(ctx, stuck.Interval) {
		at := replica.Position()
		if at.Leaderless || at.Unseeded || replica.Suspension() != nil {
			continue // nothing can finish during an outage
		}

		report := detector.Observe(replica.Occupancy())
		last := d.report.Swap(report)
		switch {
		case report != nil && (last == nil || time.Since(logged) >= remindEvery):
			logged = time.Now()
			log.Error("the cluster is stuck: its memory is full and does not drain",
				"memory_bytes", formatLimit(report.Limit), "holders", report.String(), "advice", stuckAdvice)
		case report == nil && last != nil && at.Cluster != 0:
			log.Info("the cluster is no longer stuck")
		}
	}
}
