package workqueue

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
)

// volatileEngine is what the volatile queues of one node share. It answers the thieves and the
// waiters of other nodes.
type volatileEngine struct {
	*env
	lifelines *lifelines
	unknown   func(queue, by string)

	mu     sync.Mutex // guards queues
	queues map[string]*volatile
}

// newVolatileEngine returns the engine of a node. unknown is told when another node asks for a
// volatile queue that is not open here.
func newVolatileEngine(shared *env, unknown func(queue, by string)) *volatileEngine {
	return &volatileEngine{env: shared, lifelines: newLifelines(shared, methodFeed), unknown: unknown, queues: map[string]*volatile{}}
}

// answer registers what other nodes may call.
func (e *volatileEngine) answer() {
	e.peers.Answer(methodSteal, e.onSteal)
	e.peers.Answer(methodDone, e.onDone)
	e.peers.Answer(methodFeed, e.onFeed)
	e.peers.Answer(methodWait, e.onWait)
	e.peers.Answer(methodRecall, e.onRecall)
}

// open makes a volatile queue the source of x. index must differ for each queue of the node.
func (e *volatileEngine) open(x *executor, index int) *volatile {
	e.mu.Lock()
	defer e.mu.Unlock()
	v := newVolatile(e, x, index)
	x.keeper, e.queues[x.queue] = v, v
	return v
}

// volatile returns the volatile queue of that name, or nil.
func (e *volatileEngine) volatile(name string) *volatile {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.queues[name]
}

// askedFor is volatile for a node that has opened the queue as such.
func (e *volatileEngine) askedFor(queue, by string) *volatile {
	v := e.volatile(queue)
	if v == nil {
		e.unknown(queue, by)
	}
	return v
}

// all returns the volatile queues that are open on this node, in no order.
func (e *volatileEngine) all() []*volatile {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Collect(maps.Values(e.queues))
}

// purge forgets the idle thieves that are dead.
func (e *volatileEngine) purge(peers map[string]Peer) { e.lifelines.purge(peers) }

// warnOfLoss logs the tasks that go with a node that leaves.
func (e *volatileEngine) warnOfLoss() {
	for _, v := range e.all() {
		if n := v.unfinished.Load(); n > 0 {
			e.log.Warn("workqueue: unfinished volatile tasks are lost with the node that leaves", "queue", v.queue, "tasks", n)
		}
	}
}

// volatileLoad counts this node's volatile tasks that are ready, and those that other nodes have.
func (e *volatileEngine) volatileLoad() (ready, away int) {
	for _, v := range e.all() {
		for i := range v.shards {
			sh := &v.shards[i]
			sh.mu.Lock()
			ready, away = ready+sh.count[isReady], away+sh.count[isAway]
			sh.mu.Unlock()
		}
	}
	return ready, away
}

func (e *volatileEngine) onSteal(_ context.Context, from string, boot uint64, req []byte) ([]byte, error) {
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

func (e *volatileEngine) onDone(_ context.Context, from string, _ uint64, req []byte) ([]byte, error) {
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

func (e *volatileEngine) onFeed(_ context.Context, from string, _ uint64, req []byte) ([]byte, error) {
	var m feed
	if err := unpack(req, &m); err != nil {
		return nil, err
	}
	v := e.askedFor(m.queue, from)
	return pack(&feedAnswer{full: v == nil || !v.thief.fed(m.origin, 0)}), nil
}

func (e *volatileEngine) onRecall(_ context.Context, from string, _ uint64, req []byte) ([]byte, error) {
	var m recall
	if err := unpack(req, &m); err != nil {
		return nil, err
	}
	if v := e.volatile(m.queue); v != nil {
		v.thief.recalled(from, &m)
	}
	return nil, nil
}

// holdWait is how long an origin lets a waiting node wait before it has to ask again.
const holdWait = 10 * time.Second

// onWait answers when the task has ended, or after holdWait that it has not. Whoever waits asks
// again then, and finds out if this node has died.
func (e *volatileEngine) onWait(ctx context.Context, _ string, _ uint64, req []byte) ([]byte, error) {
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
func (e *volatileEngine) waitAt(ctx context.Context, node string, m *waitRequest) (Result, error) {
	for pause := settleAfter; ; {
		changed := e.peers.Changed()
		if !e.alive(node) {
			return Result{}, fmt.Errorf("%w: its node %s is gone", ErrNotFound, display.Name(node))
		}
		// Longer than the origin holds the call, or its answer would come when nobody waits.
		var a waitAnswer
		err := callPeer(ctx, e.peers, holdWait+askTimeout, node, methodWait, m, &a)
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

func (e *volatileEngine) alive(node string) bool {
	for _, p := range e.peers.List() {
		if p.Name == node {
			return p.Alive
		}
	}
	return false
}
