package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/internal/access"
	"github.com/clatter-go/clatter/internal/lag"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/transport"
)

// askLeaderAboutVersion sends one request to the leader, or has local answer it if this node leads.
func (e *Engine) askLeaderAboutVersion(
	ctx context.Context,
	method string,
	to int,
	local func(context.Context, transport.Peer, []byte) ([]byte, error),
) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, lag.Of(e).Stretch(config.VersionGrace(e.cfg.Pace)))
	defer cancel()
	req := e.seatRequest(uint64(to))
	if _, leader, _ := e.hint.Read(); leader != "" && leader != e.cfg.Name {
		return e.cfg.Transport.Call(ctx, leader, method, req)
	}
	return local(ctx, transport.Peer{}, req)
}

// settleVersion reads the cluster version, and in a new cluster first waits for the leader to set it.
// After it has succeeded once, it returns at once.
func (e *Engine) settleVersion(ctx context.Context) error {
	if e.versionRead.Load() || e.versions.Cluster() >= e.versions.Level {
		return nil
	}
	// Bounded, because a node that reaches the leader only through a relay is ready too.
	limit := time.Now().Add(lag.Of(e).Stretch(config.VersionGrace(e.cfg.Pace)))
	for e.versions.Fresh.Load() && e.versions.Cluster() < e.versions.Level && time.Now().Before(limit) {
		_, err := e.askLeaderAboutVersion(ctx, voter.MethodSettled, e.versions.Level, e.server.AnswerSettled)
		if err == nil || !wait.Sleep(ctx, e.cfg.Pace.Tick) {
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
// If nodes keep blocking for a few seconds, it returns a *[consensus.VersionError] that names them. If ctx or
// the engine ends first, the error is [consensus.ErrNoQuorum] or [consensus.ErrClosed] when nothing has happened, and
// otherwise [consensus.ErrUnknown].
func (e *Engine) Finalize(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(e.ctx, func() { cancel(consensus.ErrClosed) })()

	var (
		to       = e.versions.Level
		limit    = time.Now().Add(config.VersionGrace(e.cfg.Pace))
		refusal  *consensus.VersionError
		proposed bool // some request may have reached the log
	)
	for ctx.Err() == nil {
		have, err := e.readVersion(ctx)
		if err == nil && have >= to {
			return nil
		}

		if err == nil {
			if denied := e.deniedAdmin(); denied != nil {
				return fmt.Errorf("finalize: %w", denied)
			}
			found, unsure, denied := e.askToFinalize(ctx, to)
			if denied != nil {
				return fmt.Errorf("finalize: %w", denied)
			}
			proposed, refusal = proposed || unsure, nil
			if len(found) > 0 {
				refusal = &consensus.VersionError{Need: to, Have: have, Blockers: found}
			}
		}

		if refusal != nil && time.Now().After(limit) {
			return fmt.Errorf("finalize: %w", refusal)
		}
		if e.versions.Cluster() < to {
			wait.Await(ctx, voter.ReviewTicks*e.cfg.Pace.Tick, e.changed(), nil)
		}
	}

	switch {
	case proposed:
		return outcome.NewUnknownError(
			fmt.Errorf("finalize: %w", outcome.ContextError(ctx)),
			func(ctx context.Context) (any, error) { return nil, e.Finalize(ctx) },
		)
	case errors.Is(context.Cause(ctx), consensus.ErrClosed):
		return fmt.Errorf("finalize: %w", consensus.ErrClosed)
	case refusal != nil:
		return fmt.Errorf("finalize: %w: %w", refusal, outcome.ContextError(ctx))
	}
	return outcome.NoQuorum(ctx, "finalize", e.why())
}

// askToFinalize asks the leader once for version to. It returns the blockers, whether the leader may have
// proposed the new version, or a missing permission.
func (e *Engine) askToFinalize(ctx context.Context, to int) (found []consensus.Blocker, unsure bool, denied *consensus.DeniedError) {
	b, err := e.askLeaderAboutVersion(ctx, voter.MethodFinalize, to, e.server.AnswerFinalize)
	switch code := voter.RemoteCode(err); {
	case code == transport.Unavailable || transport.Unsent(err):
		return nil, false, access.Remote(err)
	case err != nil || wire.Unmarshal(b, &found) != nil:
		return nil, true, nil
	}
	return found, len(found) == 0, nil
}
