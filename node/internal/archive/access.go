package archive

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/forming"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/wait"
)

// probeName is written and deleted to test a node's access. A catalog ignores names that begin with a dot.
const probeName = ".access"

// access tracks whether a node of a strict cluster could keep the claim if it became the leader. Until it has
// shown that once, it is not ready, so that a rollout with wrong credentials stalls while the old nodes serve.
type access struct {
	pending context.Context // ends when the check has passed, or at Close
	pass    context.CancelFunc
	failure atomic.Pointer[string] // of the last attempt
}

// Ready waits until a node that may lead a strict cluster has been able to use the store. It returns nil at
// once on all other nodes, and after Close. waited reports that it did not return at once.
func (a *Archiver) Ready(ctx context.Context) (waited bool, err error) {
	if a == nil || a.access.pending.Err() != nil {
		return false, nil
	}
	select {
	case <-a.access.pending.Done():
		return true, nil
	case <-ctx.Done():
	}
	cause := "it has not answered yet"
	if failure := a.access.failure.Load(); failure != nil {
		cause = *failure
	}
	return true, outcome.StillWaiting(ctx, "ready",
		"this node cannot use the backup store, which a strict cluster needs, so correct that before you stop another node: "+cause)
}

// checkAccess tries the store until that succeeds or ctx ends.
func (a *Archiver) checkAccess(ctx context.Context) {
	const localPoll = 100 * time.Millisecond
	retry := wait.Backoff{First: localPoll, Max: forming.Heartbeat}
	for pause := localPoll; wait.Sleep(ctx, pause); {
		self := a.cfg.Replica.Standing()
		if self.Group.Cluster == 0 || self.Unseeded { // the folder is not this cluster's yet
			continue
		}
		err := a.tryStore(ctx)
		if err == nil || ctx.Err() != nil {
			a.access.pass()
			return
		}
		a.access.failure.Store(new(display.Text(err.Error())))
		pause = retry.Next()
		a.update(func(s *state) { s.failures++ })
		if a.failureLog.Allow("access", logEvery) {
			a.cfg.Logger.Error("backups: this node cannot use the store, and is not ready until it can, as Backups.Strict demands", "err", display.Error(err))
		}
	}
}

// tryStore lists, reads and writes, as a leader must. It does not demand this cluster's claim: in a rollout to a new
// store, only a leader near its end can write that, or take the folder from a cluster that has ended.
func (a *Archiver) tryStore(ctx context.Context) error {
	c, err := a.folder.list(ctx)
	if err != nil {
		return err
	}
	if len(c.claims) > 0 {
		if _, err := a.readClaim(ctx, c.claims[0].owner); err != nil && !errors.Is(err, errDamagedClaim) {
			return err
		}
	}
	if err := a.folder.put(ctx, probeName, strings.NewReader("\n"), 1); err != nil {
		return err
	}
	_ = a.folder.delete(ctx, probeName) // a leader can serve without deleting
	return nil
}
