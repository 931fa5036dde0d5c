package workqueue

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// lifelines are the nodes that asked for tasks of a queue and got none. Each is
// told once when there are some.
type lifelines struct {
	engine *env
	method string // by which they are told

	// A submit looks at it every time, without the lock: nearly always nobody waits.
	count atomic.Int64 // of askers
	trip  atomic.Int64 // ns from news to its answer, of late

	mu     sync.Mutex // guards askers
	askers map[string]map[string]struct{}
}

// newLifelines returns lifelines whose nodes are told by a call of method.
func newLifelines(e *env, method string) *lifelines {
	return &lifelines{engine: e, method: method, askers: map[string]map[string]struct{}{}}
}

// maxLifelines bounds them; who is not remembered asks again after a while.
const maxLifelines = 4096

// remember notes that a peer waits for tasks of a queue.
func (l *lifelines) remember(queue, peer string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.count.Load() >= maxLifelines {
		return
	}
	if l.askers[queue] == nil {
		l.askers[queue] = map[string]struct{}{}
	}
	if _, there := l.askers[queue][peer]; !there {
		l.askers[queue][peer] = struct{}{}
		l.count.Add(1)
	}
}

// forget is called with the lock.
func (l *lifelines) forget(queue, peer string) {
	delete(l.askers[queue], peer)
	if len(l.askers[queue]) == 0 {
		delete(l.askers, queue)
	}
	l.count.Add(-1)
}

// take forgets up to n of those who wait for tasks of a queue, and returns them.
func (l *lifelines) take(queue, origin string, n int) (all []string) {
	if l.count.Load() == 0 {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for peer := range l.askers[queue] {
		// Each is told once and forgotten, so that an idle cluster is silent: who comes and finds
		// nothing is remembered again.
		if len(all) < n && peer != origin {
			all = append(all, peer)
			l.forget(queue, peer)
		}
	}
	return all
}

// purge forgets the dead, or they would be told in place of the living.
func (l *lifelines) purge(peers map[string]Peer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for queue, askers := range l.askers {
		for peer := range askers {
			if p, known := peers[peer]; known && !p.Alive {
				l.forget(queue, peer)
			}
		}
	}
}

// tellOf tells up to n of those who wait for it that an origin has tasks, and returns how many.
func (l *lifelines) tellOf(queue, origin string, n int) int {
	peers := l.take(queue, origin, n)
	for _, peer := range peers {
		l.engine.run(func() {
			// Whoever has become busy, or has died, must not be the only one to know.
			next := sync.OnceFunc(func() { l.tellOf(queue, origin, 1) })
			defer time.AfterFunc(l.patience(), next).Stop()
			if !l.feed(peer, queue, origin) {
				next()
			}
		})
	}
	return len(peers)
}

// patience is how long a node may take to answer before another one is told. Less than the way there
// and back would wake every idle node for each task.
func (l *lifelines) patience() time.Duration {
	return max(countAsk, 3*time.Duration(l.trip.Load()))
}

// feed tells a node that an origin has tasks. False: it has no room for any, or did not hear.
func (l *lifelines) feed(peer, queue, origin string) bool {
	ctx, cancel := context.WithTimeout(l.engine.ctx, askTimeout)
	defer cancel()
	// News, and not tasks: a pushed task would need an owner while it is on its way.
	began := time.Now()
	raw, err := l.engine.peers.Call(ctx, peer, l.method, pack(&feed{queue: queue, origin: origin}))
	if err == nil {
		was := l.trip.Load()
		l.trip.Store(was + (int64(time.Since(began))-was)/4)
	}
	var a feedAnswer
	return err == nil && unpack(raw, &a) == nil && !a.full
}

// waiting is how many tasks the workers here cannot start at once.
func (v *volatile) waiting() int { return int(v.own.Load()) - int(v.parked.Load()) }

// surplus tells others if there are tasks that wait here.
func (v *volatile) surplus() {
	n := v.waiting()
	if n <= 0 {
		return
	}
	told := v.engine.lifelines.tellOf(v.queue, v.engine.self, n)
	if !v.offering.Load() && v.offering.CompareAndSwap(false, true) {
		v.engine.run(func() { v.offer(told > 0) })
	}
}

const (
	offerAgain = time.Second // to everybody; doubles up to renewAfter
	maxOffers  = 64
)

// offer tells everybody of tasks that go on waiting: there may be idle nodes that have never
// asked this one, and those that were told may be gone.
func (v *volatile) offer(told bool) {
	for pause := offerAgain; v.waiting() > 0; pause = min(2*pause, renewAfter) {
		if !told {
			v.offerAll()
		}
		told = false
		if !v.engine.sleep(pause) {
			return
		}
	}
	v.offering.Store(false)
	v.surplus() // what came in between saw somebody offering
}

// offerAll tells maxOffers nodes at most, others each time: in a large cluster everybody hears of
// it in the end, and no call goes to a thousand nodes at once.
func (v *volatile) offerAll() {
	e := v.engine
	peers := e.peers.List()
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	n := 0
	for _, p := range peers {
		if p.Alive && p.Name != e.self && n < maxOffers {
			n++
			e.run(func() { e.lifelines.feed(p.Name, v.queue, e.self) })
		}
	}
}
