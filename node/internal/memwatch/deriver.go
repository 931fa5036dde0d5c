package memwatch

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/clatter-go/clatter/internal/seam/localstate"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/node/internal/sizing"
)

// Deriver gives a cluster without a chosen memory limit the one that fits its smallest voter.
//
// It acts only once the state is large, because a limit also shortens the history and the retention of results.
// A voter lowers a derived limit at any time, and raises it once after each change that may have made room. A smaller
// voter then lowers it again, so the limit follows a deploy in both directions.
type Deriver struct {
	Log      *slog.Logger
	Process  func() sizing.Process
	Position func() localstate.Position

	// Set sets memory_bytes unless a person has chosen it, and reports whether it has.
	Set func(ctx context.Context, limit int64) (bool, error)

	offered  circumstances // in which this voter has last made its own size count
	ceiling  int64         // above which it does not follow the state: the lowest limit since its own size has fitted
	noticed  time.Time     // when it has begun to wait before a raise, or zero
	limited  uint64        // the cluster in which it has seen a limit; if that is gone, an operator has removed it
	failures failureLog
}

// raiseAfter gives smaller voters that have started at the same time the chance to see the limit before a raise.
const raiseAfter = 3 * time.Second

// circumstances are what can make room for a higher limit.
type circumstances struct {
	fits                 int64
	voters               int
	cluster, incarnation uint64 // a restore may bring the limit of other machines
}

// Run returns when ctx ends.
func (d *Deriver) Run(ctx context.Context) {
	for pause := pollEvery; wait.Sleep(ctx, pause); {
		pause = d.step(ctx)
	}
}

// step returns the time until the next one.
func (d *Deriver) step(ctx context.Context) time.Duration {
	p, process := d.Position(), d.Process()
	now := circumstances{process.Derived(), p.Voters, p.Cluster, p.Era.Incarnation}
	if !p.Votes {
		d.offered = circumstances{}
	}
	if now.fits == 0 || !p.Votes || p.Leaderless || p.Unseeded {
		return pollEvery
	}

	limit := d.next(p, now)
	if limit == 0 {
		return pollEvery
	}
	set, err := d.Set(ctx, limit)
	if err != nil {
		return d.failures.note(d.Log, err, limit)
	}

	d.offered, d.noticed = now, time.Time{}
	if set {
		d.Log.Info("memory_bytes was derived from this node's memory",
			"memory_bytes", sizing.Format(limit), "state_bytes", p.StateBytes, "memory", process.String())
		return pollEvery
	}
	return retryAfter
}

// next returns the limit to set, or 0 to leave it.
func (d *Deriver) next(p localstate.Position, now circumstances) int64 {
	if p.MemoryLimit != 0 {
		d.limited = p.Cluster
	}
	if !p.MemoryDerived || d.offered.incarnation != now.incarnation {
		d.ceiling = 0
	}

	// A limit that the state fills would keep a backlog from draining. So it follows a larger state down instead.
	// It never follows the state up, which each raise by a larger voter would otherwise allow.
	lowest := max(now.fits, sizing.JustAbove(p.StateBytes))
	if p.MemoryDerived {
		d.ceiling = max(min(cmp.Or(d.ceiling, p.MemoryLimit), p.MemoryLimit), now.fits)
		lowest = min(lowest, d.ceiling)
	}

	switch {
	case p.MemoryLimit == 0 && p.StateBytes >= now.fits/2 && d.limited != p.Cluster:
		return lowest
	case !p.MemoryDerived:
		return 0
	case p.MemoryLimit < now.fits && d.offered != now:
		if d.noticed.IsZero() {
			d.noticed = time.Now()
		}
		if time.Since(d.noticed) < raiseAfter {
			return 0
		}
		return now.fits
	}

	d.offered, d.noticed = now, time.Time{}
	if worthwhile := lowest == now.fits || lowest < p.MemoryLimit/100*95; lowest < p.MemoryLimit && worthwhile {
		return lowest
	}
	return 0
}
