package voter

import (
	"log/slog"
	"time"

	"github.com/clatter-go/clatter/internal/command"
)

// wallMonitor logs wrong wall clocks, at most once a minute. It belongs to the applier.
type wallMonitor struct{ warned time.Time }

// observe looks at an applied entry. own says that this process wrote it: only its writer reports
// a jump, because others may be replaying an old log. A clock that is ahead from the start of a
// term looks like an outage in the log, so every replica also compares it with its own.
func (w *wallMonitor) observe(log *slog.Logger, out *command.Outcome, own bool, now time.Time) {
	if !w.warned.IsZero() && now.Sub(w.warned) < time.Minute {
		return
	}
	jump, ahead := time.Duration(out.WallJump), time.Unix(0, out.Stamp.Wall).Sub(now)
	switch {
	case own && jump < 0:
		log.Warn("consensus: the leader's wall clock went back, or is behind that of the previous leader; check time synchronization",
			"by", -jump.Round(time.Second))
	case own && jump > 0:
		log.Warn("consensus: the leader's wall clock jumped forward, or its process was suspended; task delays, deadlines and retention advanced as much",
			"by", jump.Round(time.Second))
	case !own && ahead > command.WallTolerance:
		log.Warn("consensus: the leader's wall clock is ahead of this node's; check time synchronization", "by", ahead.Round(time.Second))
	default:
		return
	}
	w.warned = now
}
