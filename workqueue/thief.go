package workqueue

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/machine"
)

// thief fetches tasks for a node that has too few of its own.
//
// It asks those of whom it knows that they have some: of two chosen at random the one
// with more (Mitzenmacher, "The Power of Two Choices in Randomized Load Balancing",
// 1996). If it knows of nobody it asks two at random and its neighbours in the ring
// of names at distance 1, 2, 4 and so on. Who has nothing remembers the asker and
// tells it when work comes (Saraswat et al., "Lifeline-based Global Load Balancing",
// 2011): an idle cluster is silent, and nobody waits for a poll. Who has work that
// nobody comes for tells everybody (offer).
type thief struct {
	queue *volatile
	kick  chan struct{} // 1: look again

	mu      sync.Mutex // guards what follows
	running bool
	origins map[string]*origin
	eras    uint64        // that were begun
	probes  int           // that may still be made at random
	refill  time.Time     // when there is one more, if there is none
	manned  bool          // there were workers when we last looked
	asks    int           // on their way, those that only settle a lost answer not counted
	wanted  int           // tasks that they ask for
	sent    chan struct{} // closed when unsent is 0; nil if nobody waits

	unsent atomic.Int64 // ends that are not reported yet, of all origins, and asks on their way
}

const (
	askTimeout = 2 * time.Second
	askAtOnce  = 2
	// A node that is dead and not yet known to be must not stand for tasks that never come.
	countAsk  = 20 * time.Millisecond // an ask without an answer counts so long as tasks on their way
	lookAhead = 5 * time.Millisecond  // of work that is fetched beyond the free workers
	// Nor more than so many batches: one can be under way while the workers have another.
	batchesAhead = 4
	minPause     = time.Millisecond // after an empty answer; doubles up to maxPause
	maxPause     = 64 * time.Millisecond
	settleAfter  = 50 * time.Millisecond // a lost answer; doubles up to a second
	renewAfter   = 10 * time.Second      // a lifeline, whose news may have been lost
	randomAsks   = 2
	welcomeAsks  = 64   // of who begins to work: those with tasks may have told everybody before
	maxOutbox    = 4096 // ends that an origin has not heard of: with more it is not asked for tasks
)

func (t *thief) init(v *volatile) {
	t.queue, t.kick = v, make(chan struct{}, 1)
	t.origins = map[string]*origin{}
}

func (t *thief) wake() {
	select {
	case t.kick <- struct{}{}:
	default:
	}
}

// hungry is told that the executor runs low, or that the workers changed.
func (v *volatile) hungry() {
	t := &v.thief
	v.low.Store(int64(v.ahead(lookAhead, batchesAhead*v.cfg.Steal.Batch) / 2))
	v.surplus()
	if v.cfg.Steal.Off {
		return
	}
	manned := len(v.crew()) > 0
	t.mu.Lock()
	if manned && !t.manned {
		t.probes = welcomeAsks
	}
	t.manned = manned
	if manned && !t.running {
		t.running = v.engine.run(t.hunt)
	}
	t.mu.Unlock()
	t.wake()
}

// origin is what a thief knows of one node that may have tasks. One that was forgotten is
// another one when it comes back, of a later era: so it learns that we have nothing of it.
type origin struct {
	name  string
	thief *thief
	era   uint64
	near  atomic.Bool // it is of our zone

	mu      sync.Mutex // guards what follows
	seen    bool       // membership has shown it alive
	gone    bool       // and then dead, which may be withdrawn
	over    bool       // what it was owed is forgotten
	since   time.Time  // when we found it, or it was gone
	start   uint64     // of its engine, by its last answer
	ask     uint64     // the last one sent
	asking  bool       // it is on its way
	fed     bool       // and meanwhile it told us that it has tasks
	seq     uint64     // the last chunk that arrived
	unclear bool       // the last ask was not answered: tasks may be on their way back there
	left    int        // tasks that it had, by its last answer
	line    time.Time  // since when it remembers us; zero: it does not
	rest    time.Time  // it is not asked before
	pause   time.Duration

	outbox   fifo[outgoing]
	sending  bool
	recalled map[uint64]struct{} // claims of tasks that it has cancelled
}

// at returns what we know of a node.
func (t *thief) at(name string) *origin {
	t.mu.Lock()
	defer t.mu.Unlock()
	o := t.origins[name]
	if o == nil {
		t.eras++
		o = &origin{name: name, thief: t, era: t.eras, since: time.Now()}
		t.origins[name] = o
	}
	return o
}

// awaits reports whether the origin is there and waits for the task.
func (o *origin) awaits(j *job) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.recalled) > 0 {
		if _, cancelled := o.recalled[uint64(j.claim)]; cancelled {
			delete(o.recalled, uint64(j.claim))
			return false
		}
	}
	return o.start == j.start && !o.gone && !o.over
}

// hunt asks origins while there is room for more tasks.
func (t *thief) hunt() {
	e := t.queue.engine
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		// Taken before choose looks at the members, or a change in between would go unnoticed.
		changed := e.peers.Changed()
		o, want, next := t.choose(time.Now())
		if o != nil {
			t.ask(o, want)
			continue
		}
		timer.Reset(next)
		select {
		case <-t.kick:
		case <-changed:
		case <-timer.C:
		case <-e.ctx.Done():
			return
		}
	}
}

// ask asks in the background: a node that does not answer keeps nobody from asking others.
func (t *thief) ask(o *origin, want int) {
	o.mu.Lock()
	o.asking, o.fed = true, false
	o.mu.Unlock()
	// Who leaves waits for the answer: the tasks in it would be taken for lost with this node. Counted
	// before the look, so that one of the two sees the other.
	t.unsent.Add(1)
	if t.queue.engine.isDraining() {
		want = 0
	}
	count := min(want, 1)
	t.mu.Lock()
	t.asks += count
	t.wanted += want
	t.mu.Unlock()
	uncount := sync.OnceFunc(func() {
		t.mu.Lock()
		t.asks -= count
		t.wanted -= want
		t.mu.Unlock()
		t.wake()
	})
	t.queue.engine.run(func() {
		defer time.AfterFunc(countAsk, uncount).Stop()
		t.steal(o, want)
		t.settled(1, false)
		uncount()
		t.wake() // also for an answer that came late: there may be something to settle
	})
}

// room is how many more tasks the node wants.
func (t *thief) room() int {
	v := t.queue
	workers := len(v.crew())
	if workers == 0 || v.engine.isDraining() {
		return 0
	}
	ahead := v.ahead(lookAhead, batchesAhead*v.cfg.Steal.Batch)
	ready := int(v.ready.Load())
	t.mu.Lock()
	ready += t.wanted
	t.mu.Unlock()
	free := workers + v.former() - int(v.running.Load()) - ready
	if free <= 0 && ready > ahead/2 {
		return 0
	}
	return min(free+ahead, v.cfg.Steal.Batch)
}

// choose returns whom to ask and for how much, or how long there is nobody to ask.
func (t *thief) choose(now time.Time) (o *origin, want int, next time.Duration) {
	peers := t.peers()
	want = max(t.room(), 0)
	next = time.Hour
	var rich, poor []*origin
	for _, p := range peers {
		kind, wait := p.look(now)
		switch {
		case kind == busy:
		case wait > 0:
			if kind != content || want > 0 {
				next = min(next, wait)
			}
		case kind == unclear:
			return p, 0, 0
		case kind == wealthy:
			rich = append(rich, p)
		case kind == unknown:
			poor = append(poor, p)
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if want == 0 || t.asks == askAtOnce {
		return nil, 0, next
	}
	if len(rich) > 0 {
		rich = nearest(rich)
		a, b := rich[rand.IntN(len(rich))], rich[rand.IntN(len(rich))]
		if b.tasks() > a.tasks() {
			a = b
		}
		return a, want, 0
	}
	if t.probes == 0 && now.After(t.refill) {
		t.probes, t.refill = 1, now.Add(renewAfter)
	}
	if len(poor) > 0 && t.probes > 0 {
		t.probes--
		poor = nearest(poor)
		return poor[rand.IntN(len(poor))], want, 0
	}
	near := neighbours(peers, t.queue.engine.self)
	for _, p := range poor {
		if slices.Contains(near, p) {
			return p, want, 0
		}
	}
	return nil, 0, next
}

// nearest returns those of our zone, or all if there is none.
func nearest(all []*origin) []*origin {
	near := make([]*origin, 0, len(all))
	for _, o := range all {
		if o.near.Load() {
			near = append(near, o)
		}
	}
	if len(near) == 0 {
		return all
	}
	return near
}

// peers returns the nodes that can be asked, by name.
func (t *thief) peers() []*origin {
	e := t.queue.engine
	list := e.peers.List()
	all := make([]*origin, 0, len(list))
	for _, p := range list {
		near := p.Zone == e.zone
		if p.Alive && p.Name != e.self && (near || !t.queue.cfg.Steal.SameZone) {
			o := t.at(p.Name)
			o.near.Store(near)
			all = append(all, o)
		}
	}
	slices.SortFunc(all, func(a, b *origin) int { return strings.Compare(a.name, b.name) })
	return all
}

// neighbours returns those at distance 1, 2, 4, ... after self in the ring of names:
// so everybody is remembered by about as many as it remembers.
func neighbours(peers []*origin, self string) (near []*origin) {
	first, _ := slices.BinarySearchFunc(peers, self, func(p *origin, name string) int { return strings.Compare(p.name, name) })
	for d := 1; d <= len(peers); d *= 2 {
		near = append(near, peers[(first+d-1)%len(peers)])
	}
	return near
}

// standing is what an origin is worth to a thief.
type standing uint8

const (
	content standing = iota // it has nothing and will tell us
	busy                    // it is being asked
	unclear                 // an answer was lost: it must be asked before anything else
	wealthy                 // it has tasks
	unknown
)

// look returns the standing of an origin, and how long until that may be acted on.
func (o *origin) look(now time.Time) (standing, time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	wait := max(o.rest.Sub(now), 0)
	switch {
	// Who does not hear of ends gets no more to end.
	case o.asking || o.gone || o.over || o.outbox.len() > maxOutbox:
		return busy, 0
	case o.unclear:
		return unclear, wait
	case o.left > 0:
		return wealthy, wait
	case !o.line.IsZero() && now.Before(o.line.Add(renewAfter)):
		return content, max(o.line.Add(renewAfter).Sub(now), 1)
	}
	return unknown, wait
}

func (o *origin) tasks() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.left
}

// steal asks an origin for tasks and puts them on the executor.
func (t *thief) steal(o *origin, want int) {
	v := t.queue
	o.mu.Lock()
	o.ask++
	m := stealRequest{queue: v.queue, era: o.era, ask: o.ask, ack: o.seq, want: want}
	o.mu.Unlock()
	ctx, cancel := context.WithTimeout(v.engine.ctx, askTimeout)
	raw, err := v.engine.peers.Call(ctx, o.name, methodSteal, pack(&m))
	cancel()
	a := answers.Get().(*stealAnswer)
	if err == nil {
		err = unpack(raw, a)
	}
	jobs := o.answered(a, err, want, time.Now())
	left := a.left
	clear(a.tasks)
	answers.Put(a)
	if len(jobs) > 0 {
		t.mu.Lock()
		t.probes = randomAsks
		t.mu.Unlock()
	}
	for i := range jobs {
		v.addForeign(&jobs[i])
	}
	if len(jobs) > 0 && left > 0 { // the rumour goes on to those who wait for us to have work
		v.engine.tellOf(v.queue, o.name, left)
	}
}

// answered takes the answer to an ask.
func (o *origin) answered(a *stealAnswer, err error, want int, now time.Time) (jobs []job) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.asking = false
	if err != nil {
		o.unclear, o.left, o.line = true, 0, time.Time{}
		o.pause = min(max(2*o.pause, settleAfter), time.Second)
		o.rest = now.Add(o.pause)
		return nil
	}
	if o.start != 0 && o.start != a.start {
		o.recalled = nil // its claims count from 1 again
	}
	o.start, o.seq = a.start, a.seq
	if o.unclear {
		o.unclear, o.pause = false, 0
	}
	o.left = a.left
	// One piece of memory for all of a chunk: they end soon after each other.
	jobs = make([]job, len(a.tasks))
	names := newNamer(o.name, o.start)
	for i := range a.tasks {
		jobs[i] = o.job(&a.tasks[i], now)
		jobs[i].id = names.id(jobs[i].number)
	}
	switch {
	case len(jobs) > 0:
		o.pause, o.line = 0, time.Time{}
	case want > 0: // it remembers us; but let it not be asked and fed in circles
		o.left, o.line = 0, now
		if o.fed { // its news overtook its answer, and it has forgotten us again
			o.left, o.line = 1, time.Time{}
		}
		o.pause = min(max(2*o.pause, minPause), maxPause)
	}
	o.rest = now.Add(o.pause)
	return jobs
}

// job counts the deadline from now: the time that was left has travelled, because the clocks of
// two nodes differ.
func (o *origin) job(p *parcel, now time.Time) job {
	j := job{
		number: p.number, claim: machine.Token(p.claim), attempt: int32(p.attempt), failed: int32(p.failed),
		submitted: int64(p.submitted), payload: p.payload, checkpoint: p.checkpoint,
		from: o, start: o.start, own: p.own.kept(),
	}
	if p.left > 0 {
		j.deadline = later(now, p.left)
	}
	return j
}

// fed is told that there is work at an origin. False: there is no room for it now.
func (v *volatile) fed(name string) bool {
	if name == v.engine.self {
		return false
	}
	o := v.thief.at(name)
	o.mu.Lock()
	o.left = max(o.left, 1)
	o.line = time.Time{}
	o.fed = true
	o.mu.Unlock()
	v.thief.wake()
	if v.cfg.Steal.Off || v.cfg.Steal.SameZone && !slices.Contains(v.thief.peers(), o) {
		return false
	}
	return v.thief.room() > 0
}
