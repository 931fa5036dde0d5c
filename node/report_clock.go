package node

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
)

// WallClockReport shows whether the leader's wall clock is wrong. Task delays, deadlines and
// retention follow that clock; leases do not. Behind and Jumps need cluster version 2.
type WallClockReport struct {
	Ahead  time.Duration `json:"ahead_ns"`  // of this node's wall clock, at least
	Behind time.Duration `json:"behind_ns"` // the wall clocks of earlier leaders, or its own earlier readings
	Jumps  int           `json:"jumps"`     // steps of more than 5 s that no outage explains
}

func wallClockOf(c *command.WallClock, now time.Time) WallClockReport {
	return WallClockReport{Ahead: max(time.Unix(0, c.Time).Sub(now), 0), Behind: time.Duration(c.Behind), Jumps: int(c.Jumps)}
}
