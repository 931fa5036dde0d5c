package durable

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/seam/callctx"
)

// A deletion of a fair key is complete once the key's running tasks have ended. A successor must therefore not commit
// after the end of its task, even if its Submit has returned without an outcome. The node holds back the ends of a key
// while such a submit of that key is unsettled. It goes by the key, because a handler may submit under any context.

// unsettled holds the submits of one queue that may still commit although their calls have returned.
type unsettled struct {
	mu    sync.Mutex
	byKey map[string]map[chan struct{}]struct{} // by fair key; a channel is closed when its submit is settled
}

// add registers a submit, and returns the function that settles it. It returns nil if no task has a fair key.
func (u *unsettled) add(tasks []command.TaskSpec) (settle func()) {
	var keys []string
	for i := range tasks {
		if key := tasks[i].FairKey; key != "" && (i == 0 || key != tasks[i-1].FairKey) {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return nil
	}

	settled := make(chan struct{})
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.byKey == nil {
		u.byKey = map[string]map[chan struct{}]struct{}{}
	}
	for _, key := range keys {
		if u.byKey[key] == nil {
			u.byKey[key] = map[chan struct{}]struct{}{}
		}
		u.byKey[key][settled] = struct{}{}
	}

	return func() {
		u.mu.Lock()
		defer u.mu.Unlock()
		for _, key := range keys {
			delete(u.byKey[key], settled)
			if len(u.byKey[key]) == 0 {
				delete(u.byKey, key)
			}
		}
		close(settled)
	}
}

// of returns the submits of a key that are unsettled now.
func (u *unsettled) of(key string) []chan struct{} {
	if key == "" {
		return nil
	}

	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.byKey[key]) == 0 {
		return nil
	}
	return slices.Collect(maps.Keys(u.byKey[key]))
}

// markUnsettled registers s, unless it is registered already. submitter.mu is held.
func (s *submission) markUnsettled() {
	if s.settled == nil {
		s.settled = s.submitter.unsettled.add(s.tasks)
	}
}

// settleLate keeps tasks unsettled until the command of op that has ended with err can no longer commit.
func (d *Queue) settleLate(op command.Op, tasks []command.TaskSpec, err error) {
	settle := d.submitter.unsettled.add(tasks)
	if settle == nil {
		return
	}

	d.engine.goOrRun(func() {
		if !outcome.AwaitLate(d.engine.Ctx, err) {
			d.outwaitStrays(op)
		}
		settle()
	})
}

// outwaitStrays returns when the commands of op that a lost link has left with the leader can no longer commit. It
// sends an empty one, which waits behind them.
func (d *Queue) outwaitStrays(op command.Op) {
	var empty command.Message = &command.Submit{Queue: d.Name}
	if op == command.OpTxn {
		empty = &command.Txn{}
	}

	for e := d.engine; e.Ctx.Err() == nil; e.Sleep(100 * time.Millisecond) {
		_, err := e.Ledger.Do(callctx.WithWorkHeadroom(e.Ctx), op, empty)
		transient := errors.Is(err, consensus.ErrUnknown) || errors.Is(err, consensus.ErrNoQuorum) ||
			errors.Is(err, consensus.ErrSessionExpired) || errors.Is(err, consensus.ErrOverloaded)
		if !transient {
			return
		}
	}
}

// reportAfter reports an end once the given submits are settled. h.mu is held.
func (h *hand) reportAfter(submits []chan struct{}, e command.End) {
	h.engineRun(func() {
		for _, settled := range submits {
			select {
			case <-settled:
			case <-h.ctx.Done():
				return
			}
		}

		h.mu.Lock()
		defer h.mu.Unlock()
		h.report(e)
	})
}
