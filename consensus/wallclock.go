package consensus

import (
	"context"
	"log/slog"
	"time"

	"github.com/clatter-go/clatter/internal/issued"
	"github.com/clatter-go/clatter/internal/machine"
)

const (
	// noticeableWait is the shortest wait that a command reports, because reporting copies it.
	noticeableWait = 50 * time.Millisecond
	// waitBytes is the most that machine.Cmd.Waited adds to a command.
	waitBytes = 16
)

// issuedAt returns the moment from which the task delays and deadlines of a command count, or
// the zero time if it cannot have any.
func issuedAt(ctx context.Context, op machine.Op) time.Time {
	switch op {
	case machine.OpSubmit, machine.OpTxn, machine.OpFinish, machine.OpCron:
		return issued.At(ctx)
	}
	return time.Time{}
}

// outgoing returns the copy of the command that is sent at this moment. The wait is measured on
// this node's monotonic clock, so it does not depend on the nodes' wall clocks agreeing.
func (k *call) outgoing() []byte {
	if k.issued.IsZero() {
		return k.cmd
	}
	waited := time.Since(k.issued)
	if waited < noticeableWait || len(k.cmd)+waitBytes > maxCommand {
		return k.cmd
	}
	var cmd machine.Cmd
	if cmd.Decode(k.cmd) != nil {
		return k.cmd
	}
	cmd.Waited = uint64(waited)
	return cmd.Encode()
}

// wallMonitor logs wrong wall clocks, at most once a minute. It belongs to the applier.
type wallMonitor struct{ warned time.Time }

// observe looks at an applied entry. own says that this process wrote it: only its writer reports
// a jump, because others may be replaying an old log. A clock that is ahead from the start of a
// term looks like an outage in the log, so every replica also compares it with its own.
func (w *wallMonitor) observe(log *slog.Logger, out *machine.Outcome, own bool, now time.Time) {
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
	case !own && ahead > machine.WallTolerance:
		log.Warn("consensus: the leader's wall clock is ahead of this node's; check time synchronization", "by", ahead.Round(time.Second))
	default:
		return
	}
	w.warned = now
}
