package node

import "context"

// RequireVersion lets queues check the cluster version without a query.
func (l ledger) RequireVersion(ctx context.Context, need int) error {
	return l.keeper.RequireVersion(ctx, need)
}
