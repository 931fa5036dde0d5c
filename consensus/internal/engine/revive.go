package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/mailbox"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/localstate"
	"github.com/clatter-go/clatter/internal/revival"
)

// A cluster without disks that has lost its majority for certain keeps its identity, and gets a new
// Raft group. One node becomes the only voter under a new ID, with a snapshot in which all earlier
// members are removed. The others find that out and join as newcomers do. Clients see a restore.

const censusInterval = time.Second

// watchForLoss revives the cluster once its loss has been certain for Config.ReviveAfter.
func (e *Engine) watchForLoss(ctx context.Context) {
	var certain, logged time.Time
	e.census.lastLed.Store(new(time.Now()))
	for asked := time.Now(); ctx.Err() == nil; {
		changed := e.cfg.Roster.Changed()
		peers, led := e.cfg.Roster.Peers(), e.hasLeader()
		e.notePeers(peers, led)
		if led {
			e.census.lastLed.Store(new(time.Now()))
			e.census.confirmed.Store(nil)
		}
		if led || !e.mayInherit(peers) {
			asked, certain, logged = time.Now(), time.Time{}, time.Now()
			e.census.obstacle.Store(nil)
		} else if time.Since(asked) >= censusInterval {
			err := e.considerRevival(ctx, &certain)
			if asked = time.Now(); err == nil || errors.Is(err, revival.ErrQuorum) {
				e.census.obstacle.Store(nil)
				continue
			}
			e.census.obstacle.Store(new(display.Text(err.Error())))
			if logged.IsZero() {
				logged = asked
			} else if time.Since(logged) >= time.Minute && certain.IsZero() {
				if logged = asked; errors.Is(err, revival.ErrUncertain) {
					err = fmt.Errorf("%w; %s, and %s", err, e.silenceAdvice(), confirmAdvice)
				}
				e.cfg.Logger.Warn("consensus: there is no leader, and the cluster cannot continue by itself", "node", e.cfg.Name, "why", display.Error(err))
			}
		}
		mailbox.Await(ctx, censusInterval, changed, nil)
	}
}

// mayInherit reports whether revival.Decide could choose this node. The others ask no questions.
func (e *Engine) mayInherit(peers []config.Peer) bool {
	if slices.ContainsFunc(e.voterSeats(), func(s command.Seat) bool { return s.Durable }) {
		return false
	}
	return e.member() != nil || !slices.ContainsFunc(peers, func(p config.Peer) bool {
		return !p.Dead && !p.Leaving && !p.NonVoter && p.Name < e.cfg.Name
	})
}

// chosen returns the reports of a census, if they say that this node is to continue the cluster.
func (e *Engine) chosen(ctx context.Context, probe bool) ([]revival.Report, error) {
	reports, err := e.takeCensus(ctx, probe)
	if err != nil {
		return nil, err
	}
	heir, err := revival.Decide(reports)
	if err == nil && heir != e.cfg.Name {
		err = fmt.Errorf("%s is about to continue it", heir)
	}
	return reports, err
}

// considerRevival takes one census. certain is since when every census has chosen this node.
func (e *Engine) considerRevival(ctx context.Context, certain *time.Time) error {
	reports, err := e.chosen(ctx, false)
	if err != nil {
		*certain = time.Time{}
		return err
	}
	if certain.IsZero() {
		*certain = time.Now()
		e.cfg.Logger.Warn("consensus: a majority of the voters has ended without data directories; this node will continue the cluster once all leases have expired",
			"node", e.cfg.Name, "wait", e.cfg.ReviveAfter)
	}
	if time.Since(*certain) < e.cfg.ReviveAfter {
		return errors.New("it will once all leases have expired")
	}
	*certain = time.Now() // a failed attempt is not repeated at once, since it may read a large backup
	if err = e.revive(ctx, reports); err != nil && ctx.Err() == nil {
		e.cfg.Logger.Error("consensus: this node could not continue the cluster, and will try again", "node", e.cfg.Name, "err", display.Error(err))
	}
	return err
}

// revive makes this node the only voter. It raises its veto before its last census, so of two nodes
// that try at once, at least one sees the other and gives up.
func (e *Engine) revive(ctx context.Context, reports []revival.Report) error {
	e.census.reviving.Store(true)
	defer e.census.reviving.Store(false)
	from, err := e.remains(ctx)
	if err != nil {
		return err
	}
	next, err := e.server.PrepareRevival(e.founder.Genesis(), from, reports)
	if err != nil {
		return err
	}
	if last, err := e.chosen(ctx, true); err != nil {
		return err
	} else if last[0].Index != reports[0].Index {
		return errors.New("its replica has applied more entries meanwhile")
	}
	if err := e.replaceLog(next); err != nil {
		return err
	}
	if err := e.enterAs(next.ID); err != nil {
		return err
	}
	e.campaign()
	if from.State == nil {
		e.cfg.Logger.Error("consensus: the cluster continues with new voters, but no node has its state", "node", e.cfg.Name)
	} else {
		e.cfg.Logger.Warn("consensus: the cluster continues with new voters; writes that only the lost voters had are gone",
			"node", e.cfg.Name, "from", from.Source, "complete_until", from.Current)
	}
	return nil
}

// remains returns the newest state that this node or its backup store has.
func (e *Engine) remains(ctx context.Context) (localstate.Remains, error) {
	own := localstate.Remains{Cluster: e.client.Genesis()}
	if v := e.member(); v != nil && !v.Unseeded() {
		var state bytes.Buffer
		err := v.CopyApplied(ctx, func(index uint64, rev command.Rev, size int64) (io.Writer, error) {
			own.Index, own.Incarnation = index, command.IncarnationOf(rev)
			state.Grow(int(size))
			return &state, nil
		})
		if err != nil {
			return own, err
		}
		own.State, own.Source, own.Current = state.Bytes(), "the replica of this node", v.Position().Current
	}
	if consult := e.consultStore.Load(); consult != nil {
		return (*consult)(ctx, own)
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
