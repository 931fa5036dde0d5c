package client

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/seam/callctx"
)

const (
	// noticeableWait is the shortest wait that a command reports, because reporting copies it.
	noticeableWait = 50 * time.Millisecond
	// waitBytes is the most that command.Cmd.Waited adds to a command.
	waitBytes = 16
)

// issuedAt returns the moment from which the task delays and deadlines of a command count, or
// the zero time if it cannot have any.
func issuedAt(ctx context.Context, op command.Op) time.Time {
	if op.Timed() {
		return callctx.IssueTime(ctx)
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
	if waited < noticeableWait || len(k.cmd)+waitBytes > protocol.MaxCommand {
		return k.cmd
	}
	var cmd command.Cmd
	if cmd.Decode(k.cmd) != nil {
		return k.cmd
	}
	cmd.Waited = uint64(waited)
	return cmd.Encode()
}
