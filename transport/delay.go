package transport

import (
	"time"

	"github.com/clatter-go/clatter/internal/lag"
)

// meterOwner is embedded in Transport under this name, so that the field is not exported.
type meterOwner = lag.Owner

// SchedulingDelay returns how long the goroutines of this node wait for a processor: the longest wait of
// the last few seconds, and the median of the latest ones. Waits below 10 ms count as 0. The cause may be
// goroutines that compute, a CPU quota, or other processes.
//
// The layers above stretch their timeouts by a multiple of the wait, so that they do not take a
// busy process for a failed peer, link or disk. Leases are never stretched.
func (t *Transport) SchedulingDelay() (longest, typical time.Duration) {
	m := lag.MeterOf(t)
	return m.Longest(), m.Typical()
}

func (t *Transport) measureDelay() {
	simulated, _ := t.cfg.Conn.(lag.Simulated)
	lag.MeterOf(t).Run(t.ctx, simulated)
}
