package archive

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"
)

// overdueGrace allows for a change of leader and for one failed attempt.
const overdueGrace = 5 * time.Second

// arrivals is what a replica has seen of the backups that others write. It has only local times, so
// the clocks of other machines do not matter.
type arrivals struct {
	owner     owner     // of the folder at the last look; a new group has an interval for its first backup
	known     []string  // the names of this cluster's backups at the last look, and of those saved here since
	overdueAt time.Time // unless another node saves a backup before; zero before the first look
	standsIn  bool      // this node has saved a backup in the leader's place, and no other node has since
}

func (r arrivals) overdue() bool { return !r.overdueAt.IsZero() && !time.Now().Before(r.overdueAt) }

// noteArrivals postpones the time at which this replica saves the state, if c has a new backup of another node.
func (a *Archiver) noteArrivals(c catalog) {
	var ended bool
	a.update(func(s *state) {
		var names []string
		for _, f := range c.backups {
			if f.owner == s.owner {
				names = append(names, f.name)
			}
		}
		arrived := slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(s.arrivals.known, name) })
		s.arrivals.known = names
		if !arrived && !s.arrivals.overdueAt.IsZero() && s.arrivals.owner == s.owner {
			return
		}
		s.arrivals.owner = s.owner
		// The random part lets one replica go first, whose backup then holds back the others.
		wait := a.cfg.Interval + overdueGrace + 2*s.saveTime + rand.N(max(a.cfg.Interval/2, 4*s.saveTime, overdueGrace))
		ended, s.arrivals.standsIn, s.arrivals.overdueAt = s.arrivals.standsIn, false, time.Now().Add(wait)
	})
	if ended {
		a.cfg.Logger.Info("backups: another node saves the backups again")
	}
}

// watch is the duty of a replica that does not lead. It checks the leader's claim, and saves the state
// if the backups are overdue.
func (a *Archiver) watch(ctx context.Context, c catalog) error {
	a.noteArrivals(c)
	if err := a.followClaim(ctx, c); err != nil {
		return err // with other keys than the leader's, its backups might not be restorable
	}
	p, s := a.cfg.Replica.Position(), a.known()
	if !s.arrivals.overdue() || s.owner == (owner{}) || p.Index < s.newest.index {
		return nil
	}
	b, err := a.saveOrMakeRoom(ctx, c, cmp.Or(p.Current, time.Now()))
	if err != nil {
		return err
	}
	a.update(func(s *state) {
		s.arrivals.known = append(slices.Clip(s.arrivals.known), b.name)
		s.arrivals.standsIn = true
		s.overdueSaves++
	})
	if !s.arrivals.standsIn {
		a.cfg.Logger.Warn("backups: the leader's backups are overdue, so this node saves them; check the leader's log and its access to the store",
			"backup", a.folder.path(b.name))
	}
	return a.verifyAndPrune(ctx, c, b)
}
