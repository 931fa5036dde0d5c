package session

import (
	"context"
	"log/slog"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/seam/optional"
)

// RequireVersion is [consensus.Client.RequireVersion], for packages that build primitives.
//
// Deprecated: This is internal wiring. Use the ClusterVersion of node.Node.Status, or test a call's error for
// [consensus.ErrVersion].
func (k *Keeper) RequireVersion(ctx context.Context, need int) error {
	if c, ok := k.Cluster.(optional.Versioned); ok {
		return c.RequireVersion(ctx, need)
	}
	res, err := k.Query(ctx, &command.Query{Kind: command.QueryVersion})
	if have := int(res.N); err == nil && have < need {
		return &consensus.VersionError{Need: need, Have: have}
	}
	return err
}

// Closed returns a channel that is closed by [Keeper.Close], for packages that build primitives.
//
// Deprecated: This is internal wiring. Use node.Node.Done.
func (k *Keeper) Closed() <-chan struct{} { return k.ctx.Done() }

// Logger returns the node's logger, for packages that build primitives.
//
// Deprecated: This is internal wiring. Use the logger in node.Config.
func (k *Keeper) Logger() *slog.Logger { return k.log }
