package durable

import (
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/ask"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/seam/callctx"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// ControlKey pauses, resumes or overrides a fair key. what names the call in the log.
func (d *Queue) ControlKey(ctx context.Context, what string, c *command.ControlKey) error {
	return d.control(asOperator(ctx), what, command.OpControlKey, c)
}

func asOperator(ctx context.Context) context.Context {
	return callctx.WithIssueTime(callctx.WithOperatorHeadroom(ctx), time.Now())
}

// DeleteKey deletes a fair key part by part, and waits for its running handlers.
func (d *Queue) DeleteKey(ctx context.Context, key string) error {
	deletion := &keyDeletion{queue: d, next: command.ControlKey{Queue: d.Name, Key: key, Action: command.KeyActionDelete}}
	return deletion.run(ctx)
}

// keyDeletion is how far a deletion has come, so that each Retry goes on from there.
type keyDeletion struct {
	queue   *Queue
	next    command.ControlKey
	unknown error // of next, if that was sent and not answered
	begun   bool
	over    bool
}

// run does the parts that are left. Once one has been applied, an interruption leaves the outcome unknown.
func (k *keyDeletion) run(ctx context.Context) error {
	rest := func(ctx context.Context) (any, error) { return nil, k.run(ctx) }
	poll := wait.Backoff{First: 10 * time.Millisecond, Max: time.Second}
	for !k.over {
		answer, err := k.part(ctx)
		if u, ok := errors.AsType[*consensus.UnknownError](err); ok {
			k.unknown = u
			return outcome.NewUnknownError(u.Unwrap(), rest)
		}
		if k.begun && errors.Is(err, consensus.ErrNoQuorum) {
			return outcome.NewUnknownError(context.Cause(ctx), rest)
		}
		if k.begun {
			err = outcome.AfterEffect(err)
		}
		if err != nil {
			return err
		}

		k.begun, k.next.UpTo, k.over = true, answer.UpTo, !answer.Left && answer.Stopping == 0
		if !k.over && !answer.Left && !poll.Sleep(ctx) {
			return outcome.NewUnknownError(context.Cause(ctx), rest)
		}
	}
	return nil
}

// part sends the next command, or asks what has become of it.
func (k *keyDeletion) part(ctx context.Context) (answer command.KeyDeletion, err error) {
	var res command.Result
	if k.unknown != nil {
		res, err = consensus.Retry[command.Result](ctx, k.unknown)
		k.unknown = nil
	} else {
		res, err = k.queue.engine.Ledger.Do(asOperator(ctx), command.OpControlKey, &k.next)
	}
	if err == nil {
		err = refused(res)
	}
	if err != nil {
		return answer, err
	}

	if res.N == command.NoSuchQueue && !k.begun {
		k.queue.warnNoQueue("delete key")
	}
	return k.next.Answer(&res)
}

// KeyStats describes one fair key.
func (d *Queue) KeyStats(ctx context.Context, key string) (queuetype.KeyStats, error) {
	m, err := d.engine.read(ctx, ask.FairKey(d.Name, key))
	return KeyStatsOf(&m), err
}

// KeyStatsOf converts the statistics of a key as the task table reports them.
func KeyStatsOf(m *command.FairKeyStats) queuetype.KeyStats {
	own := command.QueueSettings{MaxPerKey: m.Override.MaxRunning, PerKey: m.Override.PerKeySettings}
	s := queuetype.KeyStats{
		Unstarted: int(m.Unstarted), Running: int(m.Running), Dead: int(m.Dead),
		Overrides: overridesOf(SettingsOf(&own), m.Override.Set),
	}
	if m.PausedUntil != 0 {
		s.PausedUntil = time.Unix(0, m.PausedUntil)
	}
	return s
}
