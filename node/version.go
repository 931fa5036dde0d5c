package node

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/internal/telemetry/audit"
)

// FinalizeManually, as [Config].FinalizeAfter, holds the cluster version until [Admin.Finalize].
const FinalizeManually time.Duration = -1

// Finalize ends an upgrade: it raises the cluster version to the build level of this node, whatever
// [Config].FinalizeAfter says. It is idempotent, and returns nil if the cluster is already at that
// version.
//
// It cannot be undone. Older builds cannot join the cluster afterwards, nor read its directories or
// new backups, so take a backup with [Admin.Snapshot] first.
//
// Every living member must support the version, and every voter and standby must be running.
// Otherwise Finalize fails after a few seconds with a [*consensus.VersionError] that names the
// nodes. If ctx ends first, the error is [consensus.ErrNoQuorum] when no leader was reached, and
// [consensus.ErrUnknown] when the version may have been raised.
func (a *Admin) Finalize(ctx context.Context) error {
	return a.node.audited(ctx, audit.Finalize, "", a.node.engine.Finalize(ctx))
}
