package workqueue

import (
	"context"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/version"
)

// requireSecond returns a *[consensus.VersionError] until the cluster has reached version 2. A
// node's Ledger answers without I/O once it has.
func (e *env) requireSecond(ctx context.Context) error {
	if l, ok := e.ledger.(interface {
		RequireVersion(context.Context, int) error
	}); ok {
		return l.RequireVersion(ctx, version.Second)
	}
	res, err := e.ledger.Query(ctx, &machine.Query{Kind: machine.QueryVersion})
	if have := max(int(res.N), version.First); err == nil && have < version.Second {
		return &consensus.VersionError{Need: version.Second, Have: have}
	}
	return err
}
