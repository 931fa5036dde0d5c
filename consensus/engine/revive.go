package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/bootstrap"
	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/forming"
	"github.com/clatter-go/clatter/internal/seam/localstate"
	"github.com/clatter-go/clatter/internal/wait"
)

// A cluster without disks that has lost its majority for certain keeps its identity, and gets a new
// Raft group with the next epoch. One node becomes the only voter under a new ID, with a snapshot in which all earlier
// members are removed. The others find that out and join as newcomers do. Clients see a restore.

const censusInterval = time.Second

// watchForLoss revives the cluster once forming.Decide allows it.
func (e *Engine) watchForLoss(ctx context.Context) {
	var attempt revivalAttempt
	var logged time.Time
	e.census.lastLed.Store(new(time.Now()))

	for asked := time.Now(); ctx.Err() == nil; {
		changed := e.cfg.Roster.Changed()
		peers, led := e.cfg.Roster.Peers(), e.hasLeader()
		e.notePeers(peers, led)
		if led {
			e.census.lastLed.Store(new(time.Now()))
			e.census.everLed.Store(true)
			e.census.confirmed.Store(nil)
		}

		if led || !e.mayInherit(peers) {
			asked, attempt, logged = time.Now(), revivalAttempt{}, time.Now()
			e.census.obstacle.Store(nil)
		} else if time.Since(asked) >= censusInterval {
			err := e.considerRevival(ctx, &attempt)
			asked = time.Now()
			if err == nil || errors.Is(err, forming.ErrQuorum) {
				e.census.obstacle.Store(nil)
				continue
			}

			e.census.obstacle.Store(new(display.Text(err.Error())))
			if logged.IsZero() {
				logged = asked
			} else if time.Since(logged) >= time.Minute && !isWait(err) {
				logged = asked
				if errors.Is(err, forming.ErrUncertain) {
					err = fmt.Errorf("%w; %s, and %s", err, e.silenceAdvice(), confirmAdvice)
				}
				e.cfg.Logger.Warn("consensus: there is no leader, and the cluster cannot continue by itself", "node", e.cfg.Name, "why", display.Error(err))
			}
		}

		wait.Await(ctx, censusInterval, changed, nil)
	}
}

// mayInherit reports whether forming.Decide could choose this node. The others ask no questions.
func (e *Engine) mayInherit(peers []config.Peer) bool {
	if slices.ContainsFunc(e.voterSeats(), func(s command.Seat) bool { return s.Durable }) {
		return false
	}
	return e.member() != nil || !slices.ContainsFunc(peers, func(p config.Peer) bool {
		return !p.Dead && !p.Leaving && !p.NonVoter && p.Name < e.cfg.Name
	})
}

// revivalAttempt is what a node remembers from one census to the next, while there is no leader.
type revivalAttempt struct {
	// certain is since when no group can have granted a lease. A node that falls silent later does not
	// change that, so it only delays the revival for as long as it is missing.
	certain time.Time

	failed  error // of the last try
	retryAt time.Time
}

// decision is the result of one census.
type decision struct {
	forming.Start
	reports []forming.Report
	claim   forming.Claim
}

func isWait(err error) bool {
	_, is := errors.AsType[*forming.Wait](err)
	return is
}

// decide takes a census, looks at the store, and returns nil if this node is to continue the cluster now.
func (e *Engine) decide(ctx context.Context, a *revivalAttempt, probe bool) (d decision, err error) {
	if d.reports, err = e.takeCensus(ctx, probe); err != nil {
		return d, err
	}

	evidence := forming.Evidence{Nodes: d.reports, Lease: e.cfg.ReviveAfter}
	if !a.certain.IsZero() {
		evidence.Waited = time.Since(a.certain)
	}
	d.Start, err = forming.Decide(evidence)

	if store := e.backupStore.Load(); store != nil && (err == nil || isWait(err) || errors.Is(err, forming.ErrUncertain)) {
		if d.claim, err = (*store).LastClaim(ctx); err != nil {
			return d, err
		}
		evidence.Claim = &d.claim
		d.Start, err = forming.Decide(evidence)
	}
	if d.Heir != "" && d.Heir != e.cfg.Name {
		err = fmt.Errorf("%s is about to continue it", d.Heir)
	}

	switch {
	case errors.Is(err, forming.ErrUncertain):
	case err != nil && !isWait(err):
		a.certain = time.Time{}
	case a.certain.IsZero():
		a.certain = time.Now()
		e.cfg.Logger.Warn("consensus: a majority of the voters has ended without data directories; "+
			"this node will continue the cluster once all leases have expired",
			"node", e.cfg.Name, "wait", e.longestLease())
	}

	return d, err
}

// considerRevival decides once, and acts on it. Its error says why the cluster has not continued.
func (e *Engine) considerRevival(ctx context.Context, a *revivalAttempt) error {
	d, err := e.decide(ctx, a, false)
	switch {
	case a.failed != nil && (isWait(err) || (err == nil && time.Now().Before(a.retryAt))):
		return a.failed
	case err != nil:
		return err
	}
	a.failed = e.revive(ctx, a, d)
	if a.failed != nil && ctx.Err() == nil {
		a.retryAt = time.Now().Add(e.cfg.ReviveAfter) // not at once, since it may read a large backup
		e.cfg.Logger.Error("consensus: this node could not continue the cluster, and will try again", "node", e.cfg.Name, "err", display.Error(a.failed))
	}
	return a.failed
}

// revive makes this node the only voter. It raises its veto before its last census, so of two nodes
// that try at once, at least one sees the other and gives up.
func (e *Engine) revive(ctx context.Context, a *revivalAttempt, d decision) (err error) {
	e.census.reviving.Store(true)
	defer e.census.reviving.Store(false)

	from, err := e.remains(ctx, d)
	if err != nil {
		return err
	}

	var started bool
	defer func() {
		if store := e.backupStore.Load(); store != nil && !started && ctx.Err() == nil {
			err = errors.Join(err, (*store).Abandon(ctx, from))
		}
	}()

	next, err := e.server.PrepareRevival(ctx, e.founder.Genesis(), from, d.reports)
	if err != nil {
		return err
	}
	empty := from.State == nil
	from.State = nil // it would keep the old replica in memory

	last, err := e.takeCensus(ctx, true)
	if err != nil {
		return err
	}
	// The store has been dealt with: its latest claim is now this node's own.
	start, err := forming.Decide(forming.Evidence{Nodes: last, Waited: time.Since(a.certain), Claim: &d.claim})
	switch {
	case err != nil:
		return err
	case start.Heir != e.cfg.Name || last[0].Index != d.reports[0].Index:
		return errors.New("a replica has applied more entries meanwhile")
	}

	started = true
	e.lineage.merge(from.Group, from.Lineage)
	if err := e.replaceLog(next); err != nil {
		return err
	}
	if err := e.enterAs(next.ID); err != nil {
		return err
	}
	e.campaign()

	if empty {
		e.cfg.Logger.Error("consensus: the cluster continues with new voters, but no node has its state", "node", e.cfg.Name)
	} else {
		e.cfg.Logger.Warn("consensus: the cluster continues with new voters; writes that only the lost voters had are gone",
			"node", e.cfg.Name, "from", from.Source, "complete_until", from.Current)
	}
	return nil
}

// remains returns the newest state that this node or its backup store has, and the group that continues it.
func (e *Engine) remains(ctx context.Context, d decision) (localstate.Continuation, error) {
	lost := e.standing()
	// The new epoch must exceed every known one, including those that only the store or another node has seen.
	epoch := lost.Group.Epoch
	if d.claim.Group.Cluster == lost.Group.Cluster {
		epoch = max(epoch, d.claim.Group.Epoch)
	}
	for _, r := range d.reports {
		epoch = max(epoch, forming.EpochOf(r.Term))
	}

	own := localstate.Continuation{
		Group:   forming.Group{Cluster: lost.Group.Cluster, Epoch: forming.NextEpoch(epoch, bootstrap.RandomID())},
		Lineage: forming.Lineage{Generation: d.Generation, Continues: lost.Group.Cluster},
	}

	if v := e.member(); v != nil && !v.Unseeded() {
		at := v.Position()
		own.Index, own.Numbers = at.Index, at.Numbers
		own.State, own.Source, own.Current = v.CloneApplied, "the replica of this node", at.Current
		own.Lineage.Origin, own.Lineage.Age = cmp.Or(lost.Lineage.Origin, lost.Group.Cluster), lost.Lineage.Age
	}

	if store := e.backupStore.Load(); store != nil {
		var err error
		if own, err = (*store).Continue(ctx, own, d.FromStore); err != nil {
			return own, err
		}
	}

	if !own.Lineage.Known() && !e.storeDecidesLineage() {
		own.Lineage.Origin = bootstrap.RandomID() // it starts empty
	}
	return own, nil
}

// replaceLog stops this node's replica, and gives the node the ID and the log of next.
func (e *Engine) replaceLog(next *voter.Revived) error {
	e.entry <- struct{}{}
	defer func() { <-e.entry }()
	e.mu.Lock()
	v, closed := e.voter, e.ctx.Err()
	if closed == nil {
		e.voter = nil
		e.broadcast()
	}
	e.mu.Unlock()
	if closed != nil {
		return closed
	}
	if v != nil {
		_ = v.Stop() // its log is dropped
	}
	if err := e.founder.RenewAs(next.ID); err != nil {
		return err
	}
	return next.CreateLog(e.store, e.founder.Genesis())
}
