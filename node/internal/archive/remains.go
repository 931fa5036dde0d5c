package archive

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/localstate"
	"github.com/clatter-go/clatter/internal/machine"
)

// newestRemains is the localstate.Consult of the store. It claims the incarnation that follows.
func (a *Archiver) newestRemains(ctx context.Context, r localstate.Remains) (localstate.Remains, error) {
	c, err := a.folder.list(ctx)
	if err != nil {
		return r, err
	}
	own, other := c.latest(r.Cluster)
	switch {
	case own.generation == 0:
		return r, nil
	case other.generation >= own.generation:
		return r, errConflict
	}
	var last claim
	if slices.ContainsFunc(c.claims, func(f file) bool { return f.owner == own }) {
		if last, err = a.readClaim(ctx, own); err != nil {
			return r, err
		}
	}
	if wait := min(claimSilence-time.Since(last.Time), claimSilence); wait > 0 && !last.Stopped {
		sleep(ctx, wait, nil)
		if again, err := a.readClaim(ctx, own); err != nil {
			return r, err
		} else if !again.Time.Equal(last.Time) {
			return r, fmt.Errorf("%s still writes to the backup store as the leader; check the network", display.Quote(again.Leader))
		}
	}
	if c, err = a.folder.list(ctx); err != nil {
		return r, err
	}
	if newest := c.newest(); newest.owner == own && newest.index > r.Index || r.State == nil && last.Backup > newest.name {
		m, f, err := a.loadNewest(ctx, c, last)
		if err != nil {
			return r, err
		}
		if f.owner == own && f.index > r.Index {
			r.State, r.Source, r.Current, r.Incarnation = m.Encode(), a.folder.path(f.name), f.taken, m.Incarnation
		}
		r.Index = max(r.Index, newest.index)
	}
	if r.State == nil {
		return r, nil
	}
	r.Incarnation = max(r.Incarnation, last.Incarnation)
	last.Incarnation, last.Stopped = max(r.Incarnation+1, machine.IncarnationAt(time.Now().UnixNano())), false
	return r, a.writeClaim(ctx, own, last)
}
