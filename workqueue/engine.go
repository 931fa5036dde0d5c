package workqueue

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/hooks"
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
	ledger Ledger
	peers  Peers
	log    *slog.Logger
	hooks  *hooks.Set
	self   string
	labels []string
	zone   string
	start  uint64 // random: names the volatile tasks of this engine for ever

	leastLease time.Duration
	submitOnly bool
	clock      func() time.Duration

	ctx      context.Context // ends with Close
	stop     context.CancelCauseFunc
	draining chan struct{}  // closed: nothing more is started
	handling sync.WaitGroup // Handle calls
	work     sync.WaitGroup // everything else that runs

	interrupted context.Context // ends when a node that leaves tells all handlers to stop
	interrupt   context.CancelFunc
	undisturbed sync.WaitGroup // Handle calls whose handlers were not told to stop
	sealed      atomic.Bool    // Drain was called: nothing is opened, extended or submitted to a volatile queue
	abandoned   atomic.Bool    // HandBack has found handlers running, so Close need not wait for them
	unbounded   atomic.Bool    // the node leaves without a deadline

	mu        sync.Mutex // guards what follows
	executors map[string]*executor
	leases    map[time.Duration]*lease
	closed    bool
	drained   bool
	leftAt    time.Time // when it began to drain

	cronSlots chan struct{} // see activeCrons

	lifelines lifelines // of volatile queues
	borrowers lifelines // of durable ones

	quietQueues quietQueues

	loans   atomic.Int64 // that its hands have open
	upgrade upgradeWatch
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
	var start [8]byte
	// Random, and not the node's boot: a queue's ids must stay unique also where a host opens
	// two engines.
	rand.Read(start[:])
	e := &Engine{
		ledger: cfg.Ledger, peers: cfg.Peers, log: cfg.Logger, hooks: hooks.Of(cfg.Ledger), self: cfg.Peers.Self(),
		labels: sortedLabels(cfg.Labels), leastLease: cfg.LeastLease, submitOnly: cfg.SubmitOnly, clock: cfg.clock,
		zone:      cfg.Zone,
		start:     binary.BigEndian.Uint64(start[:]),
		draining:  make(chan struct{}),
		cronSlots: make(chan struct{}, activeCrons),
		executors: map[string]*executor{}, leases: map[time.Duration]*lease{},
	}
	e.ctx, e.stop = context.WithCancelCause(context.Background())
	e.interrupted, e.interrupt = context.WithCancel(context.Background())
	e.lifelines.method, e.lifelines.askers = methodFeed, map[string]map[string]struct{}{}
	e.borrowers.method, e.borrowers.askers = methodSpare, map[string]map[string]struct{}{}
	// Registered before any queue is open: a thief that asks early is remembered.
	e.answer()
	return e
}

// open returns the executor of a queue, which the first call makes.
func (e *Engine) open(name string, cfg Config) (*executor, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed || e.sealed.Load() {
		return nil, consensus.ErrClosed
	}
	if e.submitOnly && cfg.Mode != Durable {
		return nil, invalid("Mode", "is %v, but only durable queues can be used from another site", cfg.Mode)
	}
	if x, ok := e.executors[name]; ok {
		if x.cfg.Mode != cfg.Mode {
			return nil, invalid("Mode", "is %v, but the queue is open here as %v", cfg.Mode, x.cfg.Mode)
		}
		// Who only submits opens with the defaults, before or after those who work: only the former is
		// a mistake.
		if !x.vain && !cfg.like(x.cfg) && !cfg.like(Config{Mode: cfg.Mode}.withDefaults(e.leastLease)) {
			x.vain = true
			e.log.Warn("workqueue: a queue was opened here before with another Config, and the first one counts", "queue", name)
		}
		return x, nil
	}
	x := newExecutor(name, cfg)
	x.metrics = e.hooks.Queue(name)
	if cfg.Mode == Durable {
		x.keeper = newDurable(e, x)
	} else {
		x.keeper = newVolatile(e, x)
	}
	e.executors[name] = x
	return x, nil
}

// checkWorker refuses a worker for the queue of another site.
func (e *Engine) checkWorker() error {
	if e.submitOnly {
		return invalid("the queue", "belongs to another site, and only that site's nodes can run its tasks")
	}
	return nil
}

// keeper returns that of a queue; nil if it is not open here.
func (e *Engine) keeper(queue string) keeper {
	e.mu.Lock()
	defer e.mu.Unlock()
	if x, ok := e.executors[queue]; ok {
		return x.keeper
	}
	return nil
}

// volatile returns the volatile queue of that name, or nil.
func (e *Engine) volatile(name string) *volatile {
	v, _ := e.keeper(name).(*volatile)
	return v
}

// durable returns the durable queue of that name, or nil.
func (e *Engine) durable(name string) *durable {
	d, _ := e.keeper(name).(*durable)
	return d
}

// thieves returns those of all queues.
func (e *Engine) thieves() (all []*thief) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, x := range e.executors {
		all = append(all, x.keeper.hunter())
	}
	return all
}

// askedFor is volatile for a node that has opened the queue as such. Where it is durable here the log
// says so: neither would ever get a task of the other, and both would just seem to be idle.
func (e *Engine) askedFor(queue, by string) *volatile {
	v := e.volatile(queue)
	e.mu.Lock()
	defer e.mu.Unlock()
	if x := e.executors[queue]; v == nil && x != nil && !x.atOdds {
		x.atOdds = true
		e.log.Warn("workqueue: a queue is durable here and volatile on another node: they do not share tasks", "queue", queue, "node", by)
	}
	return v
}

// retries logs that something has to be tried again, with a warning once a minute: said is when the
// caller's last one was. That there is no quorum is said by package consensus, once: each queue and
// schedule would say it, too.
func (e *Engine) retries(said *time.Time, what string, err error, args ...any) {
	level := slog.LevelDebug
	if now := time.Now(); !errors.Is(err, consensus.ErrNoQuorum) && now.Sub(*said) >= time.Minute {
		level, *said = slog.LevelWarn, now
	}
	e.log.Log(e.ctx, level, what, append(args, "err", err)...)
}

// run runs fn in the background. Close waits for it, so fn must return when e.ctx ends. False: the
// engine is closed.
func (e *Engine) run(fn func()) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	// Under the lock that Close takes to say so: nothing starts that it would not wait for.
	if e.closed {
		return false
	}
	e.work.Go(fn)
	return true
}

// enter counts a Handle call; leave ends it.
func (e *Engine) enter() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed || e.drained {
		return false
	}
	e.handling.Add(1)
	e.undisturbed.Add(1)
	return true
}

func (e *Engine) leave() { e.handling.Done() }

// idle is closed when all Handle calls have returned. Close must not wait for that as for other
// work: a handler may ignore its ctx for ever.
func (e *Engine) idle() <-chan struct{} {
	idle := make(chan struct{})
	go func() { e.handling.Wait(); close(idle) }()
	return idle
}

func (e *Engine) isDraining() bool {
	select {
	case <-e.draining:
		return true
	default:
		return false
	}
}

// patience is how long Close waits for handlers whose ctx has ended.
const patience = time.Second

// Close stops the engine at once: the contexts of handlers end with
// [consensus.ErrClosed], what they had is reported to nobody, and every call
// returns. Handlers that ignore their ctx are left behind after a second. It may be
// called again.
func (e *Engine) Close() error {
	e.mu.Lock()
	e.closed = true
	e.mu.Unlock()
	// Every ctx of ours hangs on this one, the handlers' included.
	e.stop(consensus.ErrClosed)
	e.work.Wait()
	e.mu.Lock()
	// Only after the work has ended, because that sets these timers again.
	for _, b := range e.executors {
		b.close()
	}
	e.mu.Unlock()
	for _, v := range e.volatiles() {
		v.stopTimers()
	}
	if e.abandoned.Load() {
		return nil
	}
	late := time.NewTimer(patience)
	defer late.Stop()
	select {
	case <-e.idle():
	case <-late.C:
		e.log.Warn("handlers ignore the end of their ctx and are left behind", "node", e.self)
	}
	return nil
}
