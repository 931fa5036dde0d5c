package saga

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/seam/callctx"
	"github.com/clatter-go/clatter/internal/telemetry/throttle"
	"github.com/clatter-go/clatter/internal/wait"
)

const (
	storePause  = time.Second // until a failed read or write of a record is repeated
	commitGrace = time.Second // to commit a call that succeeded after its worker was told to stop

	overdraftBytes = 128 << 10 // of growth in each period of Retain, after which no further run is admitted
	overdraftHold  = time.Hour // the longest that an admitted run keeps its worker through pauses
)

// overdraft prevents a deadlock in a full store. Half-finished runs can use up the headroom for work,
// and then none can grow enough to finish. A few of them may therefore use the operators' headroom.
// Each keeps its worker until it ends, and frees more than it took when its retention has passed.
// Only a long pause makes it give up the worker.
type overdraft struct {
	mu     sync.Mutex
	since  time.Time
	used   int
	warned throttle.Log

	parked   int // what runs took before a long pause, which Retain does not free
	parkedAt time.Time
}

// charge counts the growth of a run's record, and reports whether it is allowed.
func (o *overdraft) charge(growth int, admitted bool, period time.Duration) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Since(o.since) > period {
		o.since, o.used = time.Now(), 0
	}
	if time.Since(o.parkedAt) > overdraftHold {
		o.parked = 0
	}

	if !admitted && max(o.used, o.parked) >= overdraftBytes {
		return false
	}
	o.used += growth
	return true
}

// park counts what a run has taken for another overdraftHold. Otherwise, with a short Retain, waiting
// runs would soon fill the operators' headroom.
func (o *overdraft) park(borrowed int) {
	if borrowed == 0 {
		return
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	o.parked, o.parkedAt = o.parked+borrowed, time.Now()
}

// commit saves a move. If the record has changed during a call, it applies the outcome to the new
// record, and returns that move.
func (d *driver[T]) commit(ctx context.Context, m move) (move, error) {
	if ctx.Err() != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), d.store.stretch(commitGrace))
		defer cancel()
	}
	for m.changed {
		d.run.Task, d.run.TaskAttempt, d.run.Retain = d.task.ID, d.task.Attempt, d.cfg.Retain
		err := d.save(ctx, m.called != nil)
		if !errors.Is(err, kv.ErrConflict) {
			return m, err
		}
		if d.run, _, err = d.store.read(ctx, openDir, d.run.id); err != nil || m.called == nil {
			return move{}, err
		}
		m = d.reapply(d.run, m.called)
	}
	return m, nil
}

// save keeps trying while an outcome is unknown, and after a call also while the store is full,
// because giving up would repeat the call. The revision makes every try safe, even one by a worker
// that has lost the run.
func (d *driver[T]) save(ctx context.Context, called bool) error {
	for try, charged := 0, false; ; try++ {
		err := d.store.save(ctx, d.run)
		switch {
		case err == nil, errors.Is(err, kv.ErrConflict), errors.Is(err, consensus.ErrClosed), errors.Is(err, consensus.ErrDenied):
			return err
		case !errors.Is(err, consensus.ErrOverloaded):
		case d.run.Stuck: // it would keep what it took
			return err
		case try == 0 && d.overdrawn.IsZero(): // the refusal may be brief
		case !charged && d.overdraw():
			ctx, charged = callctx.WithOperatorHeadroom(ctx), true
			continue
		case !called:
			return err
		default:
			d.warnFull(err)
		}
		if !wait.Sleep(ctx, storePause) {
			return err
		}
	}
}

// overdraw reports whether the run's next write may use the [overdraft].
func (d *driver[T]) overdraw() bool {
	value, err := d.run.encode()
	growth := max(len(value)-d.run.size, 0)
	if err != nil || !d.overdraft.charge(growth, !d.overdrawn.IsZero(), d.cfg.retain()) {
		return false
	}

	d.borrowed += growth
	if d.overdrawn.IsZero() {
		d.overdrawn = time.Now()
	}
	return true
}

func (d *driver[T]) warnFull(err error) {
	if d.overdraft.warned.Allow("", time.Minute) {
		d.store.keeper.Logger().Warn(
			"a saga cannot record a step at a limit, and waits for finished runs to expire; raise the limit to continue now",
			"saga", d.store.name, "run", d.run.id, "err", display.Error(err))
	}
}
