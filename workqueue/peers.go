package workqueue

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
)

// answer registers what other nodes may call.
func (e *Engine) answer() {
	e.peers.Answer(methodSteal, e.onSteal)
	e.peers.Answer(methodDone, e.onDone)
	e.peers.Answer(methodFeed, e.onFeed)
	e.peers.Answer(methodWait, e.onWait)
	e.peers.Answer(methodRecall, e.onRecall)
	e.peers.Answer(methodRow, e.onRow)
	e.peers.Answer(methodBorrow, e.onBorrow)
	e.peers.Answer(methodRenew, e.onRenew)
	e.peers.Answer(methodRepay, e.onRepay)
	e.peers.Answer(methodSpare, e.onSpare)
	e.peers.Gossip(e.hints, e.hinted)
	e.run(e.watchPeers)
}

// call calls a method of another node, and waits so long at most.
func (e *Engine) call(ctx context.Context, wait time.Duration, to, method string, req, answer message) error {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	raw, err := e.peers.Call(ctx, to, method, pack(req))
	if err != nil {
		return err
	}
	return unpack(raw, answer)
}

func (e *Engine) onSteal(_ context.Context, from string, boot uint64, req []byte) ([]byte, error) {
	var m stealRequest
	if err := unpack(req, &m); err != nil {
		return nil, err
	}
	// Not an empty answer: the thief would take it for the word of a live origin.
	if e.ctx.Err() != nil {
		return nil, consensus.ErrClosed
	}
	v := e.askedFor(m.queue, from)
	if v == nil { // it may be opened here later
		if m.want > 0 {
			e.lifelines.remember(m.queue, from)
		}
		return pack(&stealAnswer{start: e.start}), nil
	}
	answer := v.give(from, boot, &m)
	if answer == nil {
		return nil, fmt.Errorf("ask %d of %s is out of date", m.ask, from)
	}
	return answer, nil
}

func (e *Engine) onDone(_ context.Context, from string, _ uint64, req []byte) ([]byte, error) {
	m := reports.Get().(*report)
	defer func() {
		clear(m.ends)
		reports.Put(m)
	}()
	if err := unpack(req, m); err != nil {
		return nil, err
	}
	if e.ctx.Err() != nil {
		return nil, consensus.ErrClosed
	}
	// Otherwise an earlier start of this engine gave those tasks away: they went with it, and nobody
	// waits for them.
	if v := e.volatile(m.queue); v != nil && m.start == e.start {
		v.settle(from, m)
	}
	return nil, nil
}

func (e *Engine) onFeed(_ context.Context, from string, _ uint64, req []byte) ([]byte, error) {
	var m feed
	if err := unpack(req, &m); err != nil {
		return nil, err
	}
	v := e.askedFor(m.queue, from)
	return pack(&feedAnswer{full: v == nil || !v.thief.fed(m.origin, 0)}), nil
}

func (e *Engine) onRecall(_ context.Context, from string, _ uint64, req []byte) ([]byte, error) {
	var m recall
	if err := unpack(req, &m); err != nil {
		return nil, err
	}
	if v := e.volatile(m.queue); v != nil {
		v.recalled(from, &m)
	}
	return nil, nil
}

// holdWait is how long an origin lets a waiting node wait before it has to ask again.
const holdWait = 10 * time.Second

// onWait answers when the task has ended, or after holdWait that it has not. Whoever waits asks
// again then, and finds out if this node has died.
func (e *Engine) onWait(ctx context.Context, _ string, _ uint64, req []byte) ([]byte, error) {
	var m waitRequest
	if err := unpack(req, &m); err != nil {
		return nil, err
	}
	v := e.volatile(m.queue)
	if v == nil || m.start != e.start {
		return pack(&waitAnswer{unknown: true}), nil
	}
	ctx, cancel := context.WithTimeout(ctx, holdWait)
	defer cancel()
	r, err := v.waitHere(ctx, m.number)
	if e.ctx.Err() != nil {
		return nil, consensus.ErrClosed
	}
	return pack(&waitAnswer{finished: err == nil, unknown: err != nil && ctx.Err() == nil, Result: r}), nil
}

// waitAt waits for a task of another node.
func (e *Engine) waitAt(ctx context.Context, node string, m *waitRequest) (Result, error) {
	for pause := settleAfter; ; {
		changed := e.peers.Changed()
		if !e.alive(node) {
			return Result{}, fmt.Errorf("%w: its node %s is gone", ErrNotFound, display.Name(node))
		}
		// Longer than the origin holds the call, or its answer would come when nobody waits.
		var a waitAnswer
		err := e.call(ctx, holdWait+askTimeout, node, methodWait, m, &a)
		if err == nil {
			pause = settleAfter
			switch {
			case a.finished:
				a.Value = slices.Clone(a.Value)
				return a.Result, nil
			case a.unknown:
				return Result{}, ErrNotFound
			}
		}
		if errors.Is(err, consensus.ErrDenied) {
			return Result{}, err
		}
		timer := time.NewTimer(pause)
		// The origin has held the call for holdWait already: there is no need for a pause as well.
		if err == nil {
			timer.Reset(0)
		}
		select {
		case <-timer.C:
		case <-changed:
		case <-ctx.Done():
			timer.Stop()
			return Result{}, context.Cause(ctx)
		case <-e.ctx.Done():
			timer.Stop()
			return Result{}, consensus.ErrClosed
		}
		timer.Stop()
		pause = min(2*pause, time.Second)
	}
}

func (e *Engine) alive(node string) bool {
	for _, p := range e.peers.List() {
		if p.Name == node {
			return p.Alive
		}
	}
	return false
}

// watchPeers tells every queue what became of other nodes.
func (e *Engine) watchPeers() {
	again := time.NewTimer(lookAgain)
	defer again.Stop()
	for {
		// Taken before the list, so that no change is missed between two rounds.
		changed := e.peers.Changed()
		peers := map[string]Peer{}
		for _, p := range e.peers.List() {
			peers[p.Name] = p
		}
		e.lifelines.purge(peers)
		e.borrowers.purge(peers)
		wait := lookAgain
		for _, t := range e.thieves() {
			wait = min(wait, t.quarry.judgeAll(peers, time.Now()), t.judgeAll(peers, time.Now()))
		}
		again.Reset(wait)
		select {
		case <-changed:
		case <-again.C:
		case <-e.ctx.Done():
			return
		}
	}
}

func (e *Engine) volatiles() (all []*volatile) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, b := range e.executors {
		if v, ok := b.keeper.(*volatile); ok {
			all = append(all, v)
		}
	}
	return all
}

// lookAgain is how long until nodes are judged again although membership has not changed.
const lookAgain = time.Minute

func (v *volatile) judgeAll(peers map[string]Peer, now time.Time) time.Duration {
	v.forget()
	wait := lookAgain
	v.mu.Lock()
	lanes := slices.Collect(maps.Values(v.lanes))
	v.mu.Unlock()
	for _, l := range lanes {
		p, known := peers[l.peer]
		wait = min(wait, v.judge(l, p, known, now))
	}
	return wait
}

func (t *thief) judgeAll(peers map[string]Peer, now time.Time) time.Duration {
	wait := lookAgain
	t.mu.Lock()
	origins := slices.Collect(maps.Values(t.origins))
	t.mu.Unlock()
	for _, o := range origins {
		p, known := peers[o.name]
		wait = min(wait, t.judge(o, p, known, now))
	}
	return wait
}
