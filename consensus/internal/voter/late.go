package voter

import (
	"time"

	"github.com/clatter-go/clatter/internal/lag"
)

// How many times an answer waits for a processor, for the timers that stretch with the scheduling delay.
const (
	peerWaits = 4 // a message to a peer and its answer
	diskWaits = 6 // a write: every system call in it can cost the persister its processor
)

// delay returns the longest recent scheduling delay of this process.
func (v *Voter) delay() time.Duration {
	longest, _ := v.cfg.Transport.SchedulingDelay()
	return longest
}

// allowance returns how much later than usual a peer's answer may come. theirs is the peer's
// scheduling delay, if it is known.
func (v *Voter) allowance(theirs time.Duration) time.Duration {
	return lag.Allowance(max(v.delay(), theirs), peerWaits)
}

// ticksIn converts a duration to ticks, rounding down.
func (v *Voter) ticksIn(d time.Duration) int { return int(d / v.pace.Tick) }
