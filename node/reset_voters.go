package node

import (
	"context"
	"fmt"
)

// ResetVoters continues a cluster without data directories that has lost its majority, from the newest
// state of a survivor or the backup store. The caller confirms that every node that does not answer has
// stopped. If such nodes are only cut off, two clusters can result, which grant the same locks until they
// meet and one gives way. With a backup store, the reset waits for as long as they renew their claim there.
//
// It returns when this node is ready, which takes more than the longest lease; see docs/forming.md. If ctx
// ends during that wait, the reset goes on. The error is a *consensus.SeatError if the cluster has a
// leader, a running majority or data directories; for those, see [Recover].
func (a *Admin) ResetVoters(ctx context.Context) error {
	if err := a.node.engine.LocalState().ConfirmLoss(ctx); err != nil {
		return err
	}
	if err := a.node.Ready(ctx); err != nil {
		return fmt.Errorf("the reset of the voters has begun, but has not finished: %w", err)
	}
	return nil
}
