package engine

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/internal/command/ask"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/telemetry/throttle"
	"github.com/clatter-go/clatter/internal/wait"
)

// A build sends no command and no linearizable read below version.Oldest, because the state machine would ignore
// parts of it there, such as the filter of a purge. The wait is in the client, because a leader of the previous
// release accepts such calls.

const (
	// maxRaisePause limits the pause between two requests for the raise, and between two reads of the version.
	maxRaisePause = time.Second
	// deniedRaisePause is longer, because the leader logs and counts each denial.
	deniedRaisePause = 10 * time.Second
)

// raiseToOldest asks the leader until the cluster has the oldest version, whatever FinalizeAfter says. The
// previous release runs that version, so a rollback to it stays possible.
func (e *Engine) raiseToOldest(ctx context.Context) {
	retry := wait.Backoff{First: e.cfg.Pace.Tick, Max: maxRaisePause}
	for retry.Sleep(ctx) && e.versions.Cluster() < e.versions.Oldest() {
		e.redialOlderPeers(ctx)
		if e.versions.Cluster() == 0 || !e.driver.Linked() {
			retry.Reset()
			continue
		}

		// A new cluster first gets the chance to start higher.
		if _, err := e.askLeaderAboutVersion(ctx, voter.MethodSettled, e.versions.Level, e.server.AnswerSettled); err != nil {
			continue
		}
		if have, err := e.readVersion(ctx); err != nil || have >= e.versions.Oldest() {
			continue
		}

		switch blockers, _, denied := e.askToFinalize(ctx, e.versions.Oldest()); {
		case denied != nil:
			e.raiseObstacle.Store(new(denied.Error()))
			wait.Sleep(ctx, deniedRaisePause)
		case len(blockers) > 0:
			e.raiseObstacle.Store(new(outcome.DescribeBlockers(blockers)))
		}
	}
}

// redialOlderPeers finds out whether the members that were refused for their build still run. While one does, this
// node neither bootstraps nor raises a cluster. Gossip alone dials each seed too rarely for that.
func (e *Engine) redialOlderPeers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, config.VersionGrace(e.cfg.Pace))
	defer cancel()

	var dials sync.WaitGroup
	for _, addr := range e.cfg.Transport.OlderPeerAddrs() {
		dials.Go(func() {
			// The transport records what the greeting shows.
			if conn, err := e.cfg.Transport.DialGossip(ctx, addr, ""); err == nil {
				_ = conn.Close() // nothing was written
			}
		})
	}
	dials.Wait()
}

// pollVersion reads the cluster version once a call waits for it, until it is high enough. A node without a
// replica would otherwise depend on gossip.
func (e *Engine) pollVersion(ctx context.Context) {
	wait.Await(ctx, wait.Forever, e.driver.Parked(), nil)

	var since time.Time // of the first answer
	var warned throttle.Log
	retry := wait.Backoff{First: e.cfg.Pace.Tick / 4, Max: maxRaisePause}
	for ; ctx.Err() == nil && e.versions.Cluster() < e.versions.Oldest(); retry.Sleep(ctx) {
		_, err := e.readVersion(ctx)
		low := e.belowOldest()
		switch {
		case err != nil || low == nil:
		case since.IsZero():
			since = time.Now()
		case time.Since(since) > config.RedialWait+config.VersionGrace(e.cfg.Pace) && warned.Allow("", time.Minute):
			e.cfg.Logger.Warn("consensus: calls wait for a higher cluster version", "err", display.Error(low))
		}
	}
}

// awaitOldest returns once the cluster has the oldest version.
func (e *Engine) awaitOldest(ctx context.Context) error {
	if e.versions.Cluster() >= e.versions.Oldest() {
		return nil
	}
	_, err := ask.Ping().From(ctx, e.client) // any read waits for it
	return err
}

// belowOldest returns why this node makes no calls, or nil unless the cluster version is known to be too low.
func (e *Engine) belowOldest() error {
	have, need := e.versions.Cluster(), e.versions.Oldest()
	if have == 0 || have >= need {
		return nil
	}

	step := "wait if the voters have just started with this build; otherwise upgrade a node that may vote, which raises it, " +
		"or run 'clatter version finalize' of the nodes' release"
	if older := e.cfg.Transport.OlderPeer(); older != nil {
		step = older.Error()
	} else if obstacle := e.raiseObstacle.Load(); obstacle != nil {
		step = "the leader cannot raise it: " + *obstacle
	} else if !e.cfg.NonVoter {
		step = fmt.Sprintf("the leader may first wait %v for nodes of an older release, so allow more time", config.RedialWait)
	}
	return &belowOldestError{&consensus.VersionError{Need: need, Have: have}, step}
}

// belowOldestError replaces the advice of a VersionError, because FinalizeAfter and Admin.Finalize do not help.
type belowOldestError struct {
	versions *consensus.VersionError
	step     string
}

func (e *belowOldestError) Error() string {
	return fmt.Sprintf("the cluster is at version %d, and this build needs version %d: %s", e.versions.Have, e.versions.Need, e.step)
}

func (e *belowOldestError) Unwrap() error { return e.versions }
