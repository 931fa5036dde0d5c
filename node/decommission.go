package node

import (
	"context"
	"fmt"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/telemetry/audit"
)

// Decommission is [Node.Leave] for a node that will not come back. Its vote goes to a member that
// stays. If none can take it, the voter set shrinks, down to a single voter, so the remaining nodes
// keep their quorum. Any number of nodes may call it at once.
//
// After a nil result the cluster does not depend on the node's directory. A node that is started on
// it again joins as a new member. The exception is the last node of a cluster, which keeps the data.
//
// The node is closed whatever the result. After an error it may still be a voter, so keep its
// directory. A [*consensus.SeatError] says why and what to do: there is no quorum, or it is the last
// voter and other members still run. After Close the error is [consensus.ErrClosed].
func (n *Node) Decommission(ctx context.Context) error {
	if n.isClosed() {
		return fmt.Errorf("decommission node %s: %w: call Admin.Remove on another node", n.name, consensus.ErrClosed)
	}
	n.engine.BeginLeave(true) // also if a Leave is under way
	n.audit(ctx, audit.Decommission, n.name)
	if err := n.leave(ctx, true); err != nil {
		return err
	}
	// Leave returns nil when Close overtakes it.
	if !n.engine.Departed() {
		return fmt.Errorf("decommission node %s: %w before it had left: call Admin.Remove on another node", n.name, consensus.ErrClosed)
	}
	return nil
}
