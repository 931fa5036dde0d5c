package consensus

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/transport"
)

// askLeaderAboutVersion sends one request to the leader, or has local answer it if this node leads.
func (e *Engine) askLeaderAboutVersion(ctx context.Context, method string, local func(context.Context, transport.Peer, []byte) ([]byte, error)) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, e.cfg.Pace.versionGrace())
	defer cancel()
	req := e.seatRequest(uint64(e.versions.level))
	if _, leader, _ := e.hint.read(); leader != "" && leader != e.cfg.Name {
		return e.cfg.Transport.Call(ctx, leader, method, req)
	}
	return local(ctx, transport.Peer{}, req)
}

// settleVersion is the last step of the first Ready. It reads the cluster version, and in a new
// cluster first waits for the leader to set it.
func (e *Engine) settleVersion(ctx context.Context) error {
	if e.versionRead.Load() || e.versions.cluster() >= e.versions.level {
		return nil
	}
	// Bounded, because a node that reaches the leader only through a relay is ready too.
	limit := time.Now().Add(e.cfg.Pace.versionGrace())
	for e.versions.young.Load() && e.versions.cluster() < e.versions.level && time.Now().Before(limit) {
		_, err := e.askLeaderAboutVersion(ctx, methodSettled, e.server.answerSettled)
		if err == nil || remoteCode(err) == transport.NotFound || pause(ctx, e.cfg.Pace.Tick) != nil {
			break
		}
	}
	if _, err := e.readVersion(ctx); err != nil {
		return err
	}
	e.versionRead.Store(true)
	return nil
}

// Finalize raises the cluster version to this node's build level, without waiting for
// FinalizeAfter. It returns nil if the cluster is already there.
//
// If nodes keep blocking for a few seconds, it returns a *[VersionError] that names them. If ctx or
// the engine ends first, the error is [ErrNoQuorum] or [ErrClosed] when nothing has happened, and
// otherwise [ErrUnknown].
func (e *Engine) Finalize(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(e.ctx, func() { cancel(ErrClosed) })()
	var (
		to       = e.versions.level
		limit    = time.Now().Add(e.cfg.Pace.versionGrace())
		refusal  *VersionError
		proposed bool // some request may have reached the log
	)
	for ctx.Err() == nil {
		have, err := e.readVersion(ctx)
		if err == nil && have >= to {
			return nil
		}
		if err == nil {
			found, unsure := e.askToFinalize(ctx)
			proposed, refusal = proposed || unsure, nil
			if len(found) > 0 {
				refusal = &VersionError{Need: to, Have: have, Blockers: found}
			}
		}
		if refusal != nil && time.Now().After(limit) {
			return fmt.Errorf("finalize: %w", refusal)
		}
		if e.versions.cluster() < to {
			await(ctx, lookFast*e.cfg.Pace.Tick, e.changed(), nil)
		}
	}
	switch {
	case proposed:
		return NewUnknownError(fmt.Errorf("finalize: %w", endOf(ctx)), func(ctx context.Context) (any, error) { return nil, e.Finalize(ctx) })
	case errors.Is(context.Cause(ctx), ErrClosed):
		return fmt.Errorf("finalize: %w", ErrClosed)
	case refusal != nil:
		return fmt.Errorf("finalize: %w: %w", refusal, endOf(ctx))
	}
	return noQuorum(ctx, "finalize", e.why())
}

// askToFinalize asks the leader once. It returns the blockers, or whether the leader may have
// proposed the new version.
func (e *Engine) askToFinalize(ctx context.Context) (found []Blocker, unsure bool) {
	b, err := e.askLeaderAboutVersion(ctx, methodFinalize, e.server.answerFinalize)
	switch code := remoteCode(err); {
	case code == transport.NotFound: // the leader runs the first release
		return blockers(e.versions.level, e.members(), e.knownSeats(), false), false
	case code == transport.Unavailable || transport.Unsent(err):
		return nil, false
	case err != nil || wire.Unmarshal(b, &found) != nil:
		return nil, true
	}
	return found, len(found) == 0
}
