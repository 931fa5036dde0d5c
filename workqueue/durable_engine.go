package workqueue

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/machine"
)

// durableEngine is what the durable queues of one node share. It answers the thieves of other nodes.
type durableEngine struct {
	*env
	labels   []string
	clock    func() time.Duration // of loans
	defaults Settings

	cronSlots   chan struct{} // see activeCrons
	borrowers   *lifelines
	quietQueues quietQueues
	loans       atomic.Int64 // that its hands have open
	upgrade     upgradeWatch

	mu     sync.Mutex // guards what follows
	queues map[string]*durable
	leases map[time.Duration]*lease
}

// newDurableEngine returns the engine of a node with these labels. clock is the time since any
// moment, suspends included, and defaults are the settings of a queue that sets none.
func newDurableEngine(shared *env, labels map[string]string, clock func() time.Duration, defaults Settings) *durableEngine {
	return &durableEngine{
		env: shared, labels: sortedLabels(labels), clock: clock, defaults: defaults,
		cronSlots: make(chan struct{}, activeCrons), borrowers: newLifelines(shared, methodSpare),
		queues: map[string]*durable{}, leases: map[time.Duration]*lease{},
	}
}

// answer registers what other nodes may call.
func (e *durableEngine) answer() {
	e.peers.Answer(methodBorrow, e.onBorrow)
	e.peers.Answer(methodRenew, e.onRenew)
	e.peers.Answer(methodRepay, e.onRepay)
	e.peers.Answer(methodSpare, e.onSpare)
}

// open makes a durable queue the source of x. Of its settings it declares those that set names.
func (e *durableEngine) open(x *executor, settings machine.QueueSettings, set machine.Setting) *durable {
	e.mu.Lock()
	defer e.mu.Unlock()
	d := newDurable(e, x)
	d.configured, d.explicit = settings, set
	x.keeper, e.queues[x.queue] = d, d
	return d
}

// durable returns the durable queue of that name, or nil.
func (e *durableEngine) durable(name string) *durable {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.queues[name]
}

// durables returns the durable queues that are open on this node.
func (e *durableEngine) durables() []*durable {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Collect(maps.Values(e.queues))
}

// purge forgets the idle thieves that are dead.
func (e *durableEngine) purge(peers map[string]Peer) { e.borrowers.purge(peers) }

// closers returns a function for each claim session that closes it once all ends are reported. A
// session is left to expire if one of its queues is in running: a handler still has a claim there.
func (e *durableEngine) closers(running map[string]bool) (all []func(context.Context) error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, l := range e.leases {
		claimed := slices.ContainsFunc(l.queues, func(d *durable) bool { return running[d.queue] })
		all = append(all, func(ctx context.Context) error { return l.close(ctx, claimed) })
	}
	return all
}

// retries logs that something has to be tried again, with a warning once a minute: said is when the
// caller's last one was. That there is no quorum is said by package consensus, once: each queue and
// schedule would say it, too.
func (e *durableEngine) retries(said *time.Time, what string, err error, args ...any) {
	level := slog.LevelDebug
	if now := time.Now(); !errors.Is(err, consensus.ErrNoQuorum) && now.Sub(*said) >= time.Minute {
		level, *said = slog.LevelWarn, now
	}
	e.log.Log(e.ctx, level, what, append(args, "err", err)...)
}
