package voter

import (
	"log/slog"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/telemetry/throttle"
)

// wallMonitor logs wrong wall clocks, at most once a minute. It belongs to the applier.
type wallMonitor struct{ warnings throttle.Log }

// observe looks at an applied entry. own says that this process wrote it: only its writer reports
// a jump, because others may be replaying an old log. A clock that is ahead from the start of a
// term looks like an outage in the log, so every replica also compares it with its own, once it has
// caught up after its start. Earlier entries may carry the time of a clock that has since been corrected.
func (w *wallMonitor) observe(log *slog.Logger, out *command.Outcome, own, caughtUp bool, now time.Time) {
	jump, ahead := time.Duration(out.WallJump), time.Unix(0, out.Stamp.Wall).Sub(now)
	var text string
	var by time.Duration
	switch {
	case own && jump < 0:
		text, by = "consensus: the leader's wall clock went back, or is behind that of the previous leader; check time synchronization", -jump
	case own && jump > 0:
		text, by = "consensus: the leader's wall clock jumped forward, or its process was suspended; "+
			"task delays, deadlines and retention advanced as much", jump
	case !own && caughtUp && ahead > command.WallTolerance:
		text, by = "consensus: the leader's wall clock is ahead of this node's; check time synchronization", ahead
	}
	if text != "" && w.warnings.Allow("", time.Minute) {
		log.Warn(text, "by", by.Round(time.Second))
	}
}
