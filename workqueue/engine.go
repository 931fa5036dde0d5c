package workqueue

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/suspend"
	"github.com/clatter-go/clatter/workqueue/internal/check"
	"github.com/clatter-go/clatter/workqueue/internal/durable"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
	"github.com/clatter-go/clatter/workqueue/internal/steal"
	"github.com/clatter-go/clatter/workqueue/internal/volatile"
)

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
	env       *executor.Env
	durables  *durable.Engine
	volatiles *volatile.Engine

	leastLease time.Duration
	submitOnly bool
	abandoned  atomic.Bool // HandBack has found handlers running, so Close need not wait for them

	mu     sync.Mutex // guards queues
	queues map[string]*openQueue
}

// openQueue is a queue of either mode that is open on this node.
type openQueue struct {
	cfg      Config
	executor *executor.Executor
	thief    *steal.Thief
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
		env:        executor.NewEnv(cfg.Peers.Self(), cfg.Zone, cfg.Ledger, cfg.Peers, cfg.Logger),
		leastLease: cfg.LeastLease, submitOnly: cfg.SubmitOnly, queues: map[string]*openQueue{},
	}
	e.durables = durable.NewEngine(e.env, cfg.Labels, cfg.clock, Config{}.withDefaults(0).options().Settings)
	e.durables.Remote = cfg.SubmitOnly
	e.volatiles = volatile.NewEngine(e.env, e.warnOfOtherMode)
	// Registered before any queue is open: a thief that asks early is remembered.
	e.answer()
	return e
}

// open returns a queue, which the first call makes.
func (e *Engine) open(name string, cfg Config) (*openQueue, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.env.IsClosed() || e.env.Sealed.Load() {
		return nil, consensus.ErrClosed
	}
	if e.submitOnly && cfg.Mode != Durable {
		return nil, check.Invalid("Mode", "is %v, but only durable queues can be used from another site", cfg.Mode)
	}
	if x, ok := e.queues[name]; ok {
		if x.cfg.Mode != cfg.Mode {
			return nil, check.Invalid("Mode", "is %v, but the queue is open here as %v", cfg.Mode, x.cfg.Mode)
		}
		// Who only submits opens with the defaults, before or after those who work: only the former is
		// a mistake.
		if !x.vain && !cfg.like(x.cfg) && !cfg.like(Config{Mode: cfg.Mode}.withDefaults(e.leastLease)) {
			x.vain = true
			e.env.Log.Warn("workqueue: a queue was opened here before with another Config, and the first one counts", "queue", name)
		}
		return x, nil
	}
	q := &openQueue{cfg: cfg, executor: executor.New(e.env, name, cfg.options())}
	if cfg.Mode == Durable {
		q.thief = &e.durables.Open(q.executor, cfg.shared(name), cfg.set).Thief
	} else {
		q.thief = &e.volatiles.Open(q.executor, len(e.queues)).Thief
	}
	e.queues[name] = q
	return q, nil
}

// checkWorker refuses a worker for the queue of another site.
func (e *Engine) checkWorker() error {
	if e.submitOnly {
		return check.Invalid("the queue", "belongs to another site, and only that site's nodes can run its tasks")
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
	return q.thief.Queue.Thieves()
}

// thieves returns those of all queues.
func (e *Engine) thieves() (all []*steal.Thief) {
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
		e.env.Log.Warn("workqueue: a queue is durable here and volatile on another node: they do not share tasks", "queue", queue, "node", by)
	}
}

// patience is how long Close waits for handlers whose ctx has ended.
const patience = time.Second

// Close stops the engine at once: the contexts of handlers end with
// [consensus.ErrClosed], what they had is reported to nobody, and every call
// returns. Handlers that ignore their ctx are left behind after a second. It may be
// called again.
func (e *Engine) Close() error {
	e.env.Close()
	e.mu.Lock()
	// Only after the work has ended, because that sets these timers again.
	for _, q := range e.queues {
		q.executor.Close()
	}
	e.mu.Unlock()
	for _, v := range e.volatiles.Queues() {
		v.StopTimers()
	}
	if e.abandoned.Load() {
		return nil
	}
	late := time.NewTimer(patience)
	defer late.Stop()
	select {
	case <-e.env.HandlersDone():
	case <-late.C:
		e.env.Log.Warn("handlers ignore the end of their ctx and are left behind", "node", e.env.Self)
	}
	return nil
}
