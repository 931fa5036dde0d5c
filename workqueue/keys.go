package workqueue

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/duration"
	"github.com/clatter-go/clatter/workqueue/internal/check"
	"github.com/clatter-go/clatter/workqueue/internal/durable"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// KeyStats describes one [FairKey] of a queue. See [queuetype.KeyStats].
type KeyStats = queuetype.KeyStats

// OverrideKey gives one [FairKey] of a durable queue limits of its own, in the whole cluster and at once. o may set
// RatePerKey, ConcurrencyPerKey and MaxReadyPerKey, and [Unlimited] lifts a limit. Those values take precedence over
// [Queue.Override] and [Config]; the limits of the whole queue still apply.
//
// Each call replaces the key's earlier override, and the zero value removes it. The key needs no task. OverrideKey
// creates the queue if necessary.
func (q *Queue[T]) OverrideKey(ctx context.Context, key string, o Overrides) error {
	return q.core.OverrideKey(ctx, key, o)
}

//go:noinline // or its closure is compiled again for each payload type
func (q *queue) OverrideKey(ctx context.Context, key string, o Overrides) error {
	return q.onKey("override", key, func(d *durable.Queue) error {
		if o.Rate != (Rate{}) || o.Concurrency != 0 {
			return check.Invalid("Overrides", "sets a limit of the whole queue: for a key, use RatePerKey and ConcurrencyPerKey")
		}
		s, set, err := q.settingsOf(o)
		if err != nil {
			return err
		}

		own := command.KeyOverride{Set: set, MaxRunning: s.MaxPerKey, PerKeySettings: s.PerKey}
		c := &command.ControlKey{Queue: q.name, Key: key, Action: command.KeyActionOverride, Override: own}
		return d.ControlKey(ctx, "override key", c)
	})
}

// PauseKey gives no task of one [FairKey] to any node for d, which must be positive. With math.MaxInt64 the pause
// lasts until [Queue.ResumeKey]; only that call shortens a pause. The time also runs during an outage. During a pause
// without an end, the key's dead tasks are kept beyond DeadRetention.
//
// As under [Queue.Pause], tasks can be submitted, deadlines keep running, and tasks that nodes have already claimed
// still run. The key needs no task. PauseKey creates the queue if necessary.
func (q *Queue[T]) PauseKey(ctx context.Context, key string, d time.Duration) error {
	return q.core.PauseKey(ctx, key, d)
}

//go:noinline // or its closure is compiled again for each payload type
func (q *queue) PauseKey(ctx context.Context, key string, d time.Duration) error {
	return q.onKey("pause", key, func(source *durable.Queue) error {
		if d <= 0 {
			return check.Invalid("the pause", "is not positive: use math.MaxInt64 for no end, or ResumeKey to end one")
		}
		if err := check.Unit("the pause", duration.Interval(d)); err != nil {
			return err
		}

		c := &command.ControlKey{Queue: q.name, Key: key, Action: command.KeyActionPause, For: uint64(d)}
		return source.ControlKey(ctx, "pause key", c)
	})
}

// ResumeKey ends the pause of a [FairKey], if it has one.
func (q *Queue[T]) ResumeKey(ctx context.Context, key string) error {
	return q.core.ResumeKey(ctx, key)
}

//go:noinline // or its closure is compiled again for each payload type
func (q *queue) ResumeKey(ctx context.Context, key string) error {
	return q.onKey("resume", key, func(d *durable.Queue) error {
		return d.ControlKey(ctx, "resume key", &command.ControlKey{Queue: q.name, Key: key, Action: command.KeyActionResume})
	})
}

// DeleteKey removes all that a durable queue has of one [FairKey]: its stored schedules, its tasks in every state with
// their results and unique keys, its override and its pause. Unfinished tasks are cancelled first, so tasks that wait
// for them are dead. It returns when the handlers of the key's running tasks have returned, and also removes what
// they have submitted to this queue under the key meanwhile. That includes a Submit or a transaction that has returned
// an unknown outcome to its handler.
//
// It need not wait for a handler whose node has lost its session, or that ignores its cancellation for a whole Lease.
// Those count as other producers. So does a submit that is still running when its handler returns, and one that is
// unanswered when a worker of the API reports its task.
//
// It does not block submits, and may leave the tasks of other producers, so stop those first. It works in
// parts; after an error, call it again. The rest of the key's tasks do not start for 30 s after a part.
//
// The deleted bytes leave the replicas' files within the limit node.LimitErasureSeconds.
func (q *Queue[T]) DeleteKey(ctx context.Context, key string) error {
	return q.core.DeleteKey(ctx, key)
}

//go:noinline // or its closure is compiled again for each payload type
func (q *queue) DeleteKey(ctx context.Context, key string) error {
	return q.onKey("delete", key, func(d *durable.Queue) error { return d.DeleteKey(ctx, key) })
}

// KeyStats describes one [FairKey] of a durable queue. It returns the zero value for a key that the queue does not know.
func (q *Queue[T]) KeyStats(ctx context.Context, key string) (KeyStats, error) {
	return q.core.KeyStats(ctx, key)
}

func (q *queue) KeyStats(ctx context.Context, key string) (s KeyStats, err error) {
	err = q.onKey("describe", key, func(d *durable.Queue) (err error) {
		s, err = d.KeyStats(ctx, key)
		return err
	})
	return s, err
}

// onKey checks a call on a fair key, makes it, and names the key in its error.
func (q *queue) onKey(verb, key string, call func(*durable.Queue) error) error {
	d, ok := q.executor.Source.(*durable.Queue)
	if !ok {
		return q.failed(verb+" a key of", check.Invalid("FairKey", ledgerOnly))
	}
	if err := check.Text("fair key", key); err != nil {
		return q.failed(verb+" a key of", err)
	}
	if err := call(d); err != nil {
		return q.failed(verb+" key "+display.Quote(key)+" of", err)
	}
	return nil
}

// PauseKey pauses the task's [FairKey] for d when this attempt ends, whatever its outcome, as [Queue.PauseKey] does.
// Use it when a tenant's endpoint asks for a break:
//
//	t.PauseKey(retryAfter)
//	return err
//
// This node then starts none of the key's tasks that it has claimed ahead. Other nodes still run those that they have;
// [Config].ConcurrencyPerKey bounds their number. Of several calls the longest counts. It does nothing if d is not
// positive, if the task has no key or was cancelled, or in a volatile queue.
func (t *Task[T]) PauseKey(d time.Duration) { t.state.PauseKey(d) }

func (t *taskState) PauseKey(d time.Duration) {
	if t.job != nil {
		durable.PauseKey(t.job, d)
	}
}
