package workqueue

import (
	"context"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/suspend"
)

// Ledger is what durable queues need of the consensus room.
type Ledger interface {
	// Open opens a session of its own, for claims.
	Open(ctx context.Context, ttl time.Duration) (Claimer, error)
	// Query reads the state, linearizably.
	Query(ctx context.Context, q *machine.Query) (machine.Result, error)
	// Do sends a command under the node's own session. It is applied at most once.
	Do(ctx context.Context, op machine.Op, body machine.Message) (machine.Result, error)
	// DoOnce is Do for a call that its caller has named, beyond the session.
	DoOnce(ctx context.Context, once machine.OnceKey, op machine.Op, body machine.Message) (machine.Result, error)
	// Watch yields the events of a topic. The first one, of Kind 0, says that every later one will come.
	Watch(ctx context.Context, topic machine.Topic, name string, from machine.Rev) iter.Seq2[machine.Event, error]
	// Unserved is the error of a call that has done nothing when its ctx ended, and says what was missing.
	Unserved(ctx context.Context) error
}

// Claimer is a session that claims hang on.
type Claimer interface {
	ID() machine.SessionID
	// Do sends a command under the session. It is applied at most once.
	Do(ctx context.Context, op machine.Op, body machine.Message) (machine.Result, error)
	// Events registers who is told of assignments and cancellations, and by an event
	// of Kind 0 that some may have been missed. fn does not block.
	Events(fn func(machine.Event))
	// Context ends when the session has ended for its owner, before anybody else can be given its claims.
	Context() context.Context
	// Valid reports whether the session has not ended for its owner. It does no I/O, and is
	// false before Context has ended when the machine wakes up from a suspend.
	Valid() bool
	// Close ends the session; the ledger has its claims back at once.
	Close(ctx context.Context) error
}

// Peers is what stealing needs of the membership and transport rooms.
type Peers interface {
	// Self returns the name of this node.
	Self() string
	// List returns the members; this node may be among them.
	List() []Peer
	// Call calls a method of another node.
	Call(ctx context.Context, to, method string, req []byte) ([]byte, error)
	// Answer says who answers a method of this node.
	Answer(method string, h func(ctx context.Context, from string, boot uint64, req []byte) ([]byte, error))
	// Gossip has a few bytes of this node, at most 256, travel with membership's own messages, and says who
	// hears those of others. Neither function blocks. They may be lost, and come in no order.
	Gossip(tell func() []byte, hear func(from string, rumour []byte))
	// Changed is closed at the next change of List.
	Changed() <-chan struct{}
}

// Peer is a member, as far as stealing is concerned.
type Peer struct {
	Name  string
	Boot  uint64 // grows with every start of the node
	Zone  string
	Alive bool // not declared dead
}

// EngineConfig is what an Engine is made of.
type EngineConfig struct {
	Ledger Ledger
	Peers  Peers
	Labels map[string]string // of the node, for Affinity
	Zone   string            // of the node
	Logger *slog.Logger      // default slog.Default()

	// LeastLease is the shortest TTL that Ledger opens a session with; default none.
	LeastLease time.Duration

	// SubmitOnly is for the ledger of another site: it refuses workers and volatile queues.
	SubmitOnly bool

	clock func() time.Duration // of loans: time since any moment; default package time's and that of suspends
}

// Engine runs the queues of one node.
type Engine struct {
	env       *env
	durables  *durableEngine
	volatiles *volatileEngine

	leastLease time.Duration
	submitOnly bool
	abandoned  atomic.Bool // HandBack has found handlers running, so Close need not wait for them

	mu     sync.Mutex // guards queues
	queues map[string]*openQueue
}

// openQueue is a queue of either mode that is open on this node.
type openQueue struct {
	cfg      Config
	executor *executor
	thief    *thief
	atOdds   bool // the log has said that another node has the other Mode; guarded by Engine.mu
	vain     bool // the log has said that a later Config does not count; guarded by Engine.mu
}

// NewEngine starts the engine of a node. Close ends it.
func NewEngine(cfg EngineConfig) *Engine {
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	if cfg.clock == nil {
		base, asleep := time.Now(), suspend.Meter()
		cfg.clock = func() time.Duration { return time.Since(base) + asleep() }
	}
	e := &Engine{
		env:        newEnv(cfg.Peers.Self(), cfg.Zone, cfg.Ledger, cfg.Peers, cfg.Logger),
		leastLease: cfg.LeastLease, submitOnly: cfg.SubmitOnly, queues: map[string]*openQueue{},
	}
	e.durables = newDurableEngine(e.env, cfg.Labels, cfg.clock, Config{}.withDefaults(0).options().settings)
	e.volatiles = newVolatileEngine(e.env, e.warnOfOtherMode)
	// Registered before any queue is open: a thief that asks early is remembered.
	e.answer()
	return e
}

// open returns a queue, which the first call makes.
func (e *Engine) open(name string, cfg Config) (*openQueue, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.env.isClosed() || e.env.sealed.Load() {
		return nil, consensus.ErrClosed
	}
	if e.submitOnly && cfg.Mode != Durable {
		return nil, invalid("Mode", "is %v, but only durable queues can be used from another site", cfg.Mode)
	}
	if x, ok := e.queues[name]; ok {
		if x.cfg.Mode != cfg.Mode {
			return nil, invalid("Mode", "is %v, but the queue is open here as %v", cfg.Mode, x.cfg.Mode)
		}
		// Who only submits opens with the defaults, before or after those who work: only the former is
		// a mistake.
		if !x.vain && !cfg.like(x.cfg) && !cfg.like(Config{Mode: cfg.Mode}.withDefaults(e.leastLease)) {
			x.vain = true
			e.env.log.Warn("workqueue: a queue was opened here before with another Config, and the first one counts", "queue", name)
		}
		return x, nil
	}
	q := &openQueue{cfg: cfg, executor: newExecutor(e.env, name, cfg.options())}
	if cfg.Mode == Durable {
		q.thief = &e.durables.open(q.executor, cfg.shared(name), cfg.set).thief
	} else {
		q.thief = &e.volatiles.open(q.executor, len(e.queues)).thief
	}
	e.queues[name] = q
	return q, nil
}

// checkWorker refuses a worker for the queue of another site.
func (e *Engine) checkWorker() error {
	if e.submitOnly {
		return invalid("the queue", "belongs to another site, and only that site's nodes can run its tasks")
	}
	return nil
}

// takers says who has taken tasks of a queue from this node; nil if it is not open here.
func (e *Engine) takers(queue string) []NodeLoad {
	e.mu.Lock()
	q := e.queues[queue]
	e.mu.Unlock()
	if q == nil {
		return nil
	}
	return q.thief.quarry.thieves()
}

// thieves returns those of all queues.
func (e *Engine) thieves() (all []*thief) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, q := range e.queues {
		all = append(all, q.thief)
	}
	return all
}

// warnOfOtherMode is told that a node has opened a queue as volatile. Where it is durable here the log
// says so: neither would ever get a task of the other, and both would just seem to be idle.
func (e *Engine) warnOfOtherMode(queue, by string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if q := e.queues[queue]; q != nil && q.cfg.Mode == Durable && !q.atOdds {
		q.atOdds = true
		e.env.log.Warn("workqueue: a queue is durable here and volatile on another node: they do not share tasks", "queue", queue, "node", by)
	}
}

// patience is how long Close waits for handlers whose ctx has ended.
const patience = time.Second

// Close stops the engine at once: the contexts of handlers end with
// [consensus.ErrClosed], what they had is reported to nobody, and every call
// returns. Handlers that ignore their ctx are left behind after a second. It may be
// called again.
func (e *Engine) Close() error {
	e.env.close()
	e.mu.Lock()
	// Only after the work has ended, because that sets these timers again.
	for _, q := range e.queues {
		q.executor.close()
	}
	e.mu.Unlock()
	for _, v := range e.volatiles.all() {
		v.stopTimers()
	}
	if e.abandoned.Load() {
		return nil
	}
	late := time.NewTimer(patience)
	defer late.Stop()
	select {
	case <-e.env.idle():
	case <-late.C:
		e.env.log.Warn("handlers ignore the end of their ctx and are left behind", "node", e.env.self)
	}
	return nil
}
