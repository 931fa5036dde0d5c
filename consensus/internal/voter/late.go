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

// delay returns the scheduling delay of this process. A pause that is over does not count, or it would
// postpone an election in the seconds after it.
func (v *Voter) delay() time.Duration { return lag.MeterOf(v.cfg.Transport).Current() }

// diskAllowance returns how much longer than DiskStall a write may take. A pause counts, because
// the write may have begun before it.
func (v *Voter) diskAllowance() time.Duration {
	return lag.Allowance(lag.MeterOf(v.cfg.Transport).Longest(), diskWaits)
}

// allowance returns how much later than usual a peer's answer may come. theirs is the peer's
// scheduling delay, if it is known.
func (v *Voter) allowance(theirs time.Duration) time.Duration {
	return lag.Allowance(max(v.delay(), theirs), peerWaits)
}

// ticksIn converts a duration to ticks, rounding down.
func (v *Voter) ticksIn(d time.Duration) int { return int(d / v.pace.Tick) }
