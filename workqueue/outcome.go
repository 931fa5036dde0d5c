package workqueue

import (
	"context"
	"errors"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/wire"
)

// OnceKey names a Submit for the whole cluster: however often it is made with this id,
// from whatever node or process, the task is submitted once, and every later call
// returns its id, also when the task has long ended. That is kept for an hour of cluster
// time; of more than 100 000 named calls of all kinds the oldest are forgotten earlier,
// but none within a minute ([consensus.ErrOverloaded] then, and nothing is submitted).
// The id, 1 to 256 bytes of text, must not name another call, of another payload, queue,
// priority or key: [consensus.ErrKeyTaken]. Times and attempts may differ.
//
// Among the options of SubmitAll it names the whole batch. Durable queues only.
func OnceKey(id string) TaskOption { return func(s *spec) { s.once, s.named = id, true } }

func checkOnce(id string, named bool, m Mode) error {
	switch {
	case named && m == Volatile:
		return invalid("OnceKey", ledgerOnly)
	case named:
		return checkText("once key", id)
	}
	return nil
}

// named is the OnceKey of a submit. Times are left out, because a repeat asks for a
// delay from its own now.
func named(queue, once string, specs []taskSpec) machine.OnceKey {
	if once == "" {
		return machine.OnceKey{}
	}
	asked := []any{"submit", queue}
	for i := range specs {
		s := &specs[i]
		asked = append(asked, wire.Canonical(s.payload), s.priority, s.unique, s.window, s.orderKey)
		if d := s.demands; d != nil {
			asked = append(asked, sortedLabels(d.labels), d.soft, d.after)
			if d.fair {
				asked = append(asked, "fair", d.fairKey)
			}
		}
		if s.untilStart {
			asked = append(asked, "until started")
		}
	}
	return session.Once(once, asked...)
}

// outcome is what the call returns, whose ctx ended with cause if that is not nil.
func (s *submission) outcome(cause error) ([]TaskID, error) {
	u, open := errors.AsType[*consensus.UnknownError](s.err)
	switch {
	case !open:
		return s.ids, s.err
	case cause == nil || errors.Is(s.err, consensus.ErrOutcomeLost):
		cause = u.Unwrap()
	}
	return nil, s.unknown(cause)
}

// unknown is the error of a submission that may have been made. Its command may be
// shared with others, so it asks in its own way.
func (s *submission) unknown(cause error) error {
	return consensus.NewUnknownError(cause, func(ctx context.Context) (any, error) {
		ids, err := s.retry(ctx)
		return ids, err
	})
}

// single makes the error of a SubmitAll that of a Submit, whose Retry gives one id.
func single(err error) error {
	u, ok := errors.AsType[*consensus.UnknownError](err)
	if !ok {
		return err
	}
	return consensus.NewUnknownError(u.Unwrap(), func(ctx context.Context) (any, error) {
		ids, err := consensus.Retry[[]TaskID](ctx, u)
		if len(ids) == 0 {
			return TaskID(""), single(err)
		}
		return ids[0], err
	})
}
