package archive

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/forming"
	"github.com/clatter-go/clatter/internal/wait"
)

// When all nodes stop, the final backup is up to the last voter, which is the leader. This file has the
// two precautions against a leader that cannot reach the store.

const (
	partingPoll = 50 * time.Millisecond

	// maxStepDowns ends the search for a leader that can write, since there may be none.
	maxStepDowns = 3
)

// BeginLeave runs while the node hands over its work and its vote. If the node leads and cannot write to the
// store, it gives the leadership to another voter, which then stays last. The result ends that. a may be nil.
func (a *Archiver) BeginLeave(ctx context.Context) (stop func()) {
	if a == nil || a.cfg.Store == nil || a.cfg.Durable {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for stepDowns := 0; stepDowns < maxStepDowns && ctx.Err() == nil; {
			changed, p := a.cfg.Replica.Changed(), a.cfg.Replica.Position()
			if !p.Leads || p.Unseeded || p.Voters < 2 {
				wait.SleepOr(ctx, poll, changed)
				continue
			}
			err := a.probe(ctx, p.Cluster)
			if err == nil || ctx.Err() != nil {
				return
			}
			a.cfg.Logger.Warn("backups: this node leaves and cannot write to the store, "+
				"so another voter is to lead and save the final backup", "err", display.Error(err))
			a.cfg.Replica.StepDown()
			stepDowns++
			wait.SleepOr(ctx, poll, changed)
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// probe reports whether the leader can write to the store. The other voters give up their votes within
// moments, so an earlier failure counts without another attempt, which might hang.
func (a *Archiver) probe(ctx context.Context, cluster uint64) error {
	if err := a.known().claimErr; err != nil {
		return err
	}
	if a.known().owner == (owner{}) {
		if _, err := a.survey(ctx, cluster, true); err != nil {
			return err
		}
	}
	return a.renewClaim(ctx, false)
}

// saveParting saves the state of a replica that has given up its vote, if the state may otherwise
// depend on a single node, or on a leader whose backups are overdue. The cluster has not ended with this
// node, so a failure is only logged.
func (a *Archiver) saveParting(ctx context.Context) {
	p, s := a.cfg.Replica.Position(), a.known()
	if a.cfg.Durable || p.Cluster == 0 || (p.Voters > 1 && !s.arrivals.overdue()) {
		return
	}
	a.Close()

	// The last voter may be saving a later state. The random part lets one of several replicas go first.
	pause := (2*partingPoll + s.saveTime) * 3 / 2
	pause += rand.N(pause)
	if deadline, ok := ctx.Deadline(); ok {
		pause = min(pause, time.Until(deadline)-2*s.saveTime)
	}

	var err error
	for began := time.Now(); ; {
		look, cancel := context.WithTimeout(ctx, forming.Heartbeat)
		_, err = a.survey(look, p.Cluster, false)
		cancel()
		if s = a.known(); err == nil && (s.owner == (owner{}) || s.newest.index >= p.Index) {
			return
		}
		left := pause - time.Since(began)
		if err != nil || left <= 0 || !wait.Sleep(ctx, min(max(partingPoll, pause/5), left)) {
			break
		}
	}

	var b saved
	if err == nil {
		b, err = a.save(ctx, time.Now())
	}
	if err != nil {
		a.cfg.Logger.Warn("backups: this node leaves without saving its state, so the final backup depends on the last voter", "err", display.Error(err))
		return
	}
	b.data.Close()

	a.cfg.Logger.Info("backups: this node leaves, and has saved its state in case the last voter cannot", "backup", a.folder.path(b.name))
}
