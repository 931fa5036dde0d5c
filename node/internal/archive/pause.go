package archive

import (
	"context"
	"errors"
	"os"
	"path"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/forming"
	"github.com/clatter-go/clatter/internal/wait"
)

// pauseCopy is what a replica has saved during a pause, when its group takes no backups.
type pauseCopy struct {
	stored, temp string // the paths in the store and on this machine, or ""
	group        forming.Group
	index        uint64 // at least that of the files
	tried        time.Time
	resumed      bool // the group has served since, so it may have newer writes
}

// guardPauses saves the state aside once in each pause, so that a crash does not lose it, until ctx ends. It
// deletes that copy when the same group has saved a later backup.
func (a *Archiver) guardPauses(ctx context.Context) {
	var c pauseCopy
	for wait.Sleep(ctx, poll) {
		s, why := a.known(), a.cfg.Replica.Suspension()
		switch {
		case why != nil && (s.foreign != (owner{}) || strings.HasPrefix(why.Error(), forming.Paused)):
			if c.resumed {
				c = pauseCopy{}
			}
			if c.stored == "" && time.Since(c.tried) >= maxBackoff {
				a.savePaused(ctx, &c)
			}
		case why != nil || c.tried.IsZero() || s.owner == (owner{}):
		case s.newest.owner == s.owner && s.newest.index >= c.index && a.cfg.Replica.Standing().Group == c.group:
			a.discard(ctx, c)
			c = pauseCopy{}
		default:
			self := a.cfg.Replica.Standing()
			c.resumed = c.resumed || (self.Serves() && !self.Unconfirmed)
		}
	}
}

// savePaused saves to the store or, the first time that this fails, to a temporary file.
func (a *Archiver) savePaused(ctx context.Context, c *pauseCopy) {
	self := a.cfg.Replica.Standing()
	if !self.HasState {
		return
	}
	where, err := a.SaveAside(ctx)
	c.stored = where
	if err != nil && c.temp == "" {
		var tempErr error
		c.temp, tempErr = a.SaveToTemp(ctx, a.cfg.Replica, a.cfg.Cluster, a.cfg.Node)
		where, err = c.temp, errors.Join(err, tempErr)
	}
	if where != "" {
		a.cfg.Logger.Warn("backups: the state of the paused cluster was saved, and is not restored automatically", "backup", display.Text(where))
	} else if c.tried.IsZero() && ctx.Err() == nil {
		a.cfg.Logger.Error("backups: the state of the paused cluster could not be saved; run 'clatter backup save --stale FILE'", "err", display.Error(err))
	}
	c.group, c.index, c.tried = self.Group, a.cfg.Replica.Position().Index, time.Now()
}

func (a *Archiver) discard(ctx context.Context, c pauseCopy) {
	var err error
	if c.stored != "" {
		err = a.folder.delete(ctx, path.Base(c.stored))
	}
	if c.temp != "" {
		err = errors.Join(err, os.Remove(c.temp))
	}
	if err != nil {
		a.cfg.Logger.Warn("backups: an expired file was not deleted", "err", display.Error(err))
	}
}
