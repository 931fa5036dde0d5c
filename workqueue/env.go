package workqueue

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/hooks"
)

// env is what the queues of one node share: its connections, its goroutines, and how far it has
// come in leaving.
type env struct {
	ledger Ledger
	peers  Peers
	log    *slog.Logger
	hooks  *hooks.Set
	self   string
	zone   string
	start  uint64 // random: names the volatile tasks of this engine for ever

	ctx      context.Context // ends with Close
	stop     context.CancelCauseFunc
	draining chan struct{}  // closed: nothing more is started
	handling sync.WaitGroup // Handle calls
	work     sync.WaitGroup // everything else that runs

	interrupted context.Context // ends when a node that leaves tells all handlers to stop
	interrupt   context.CancelFunc
	undisturbed sync.WaitGroup // Handle calls whose handlers were not told to stop
	sealed      atomic.Bool    // Drain was called: nothing is opened, extended or submitted to a volatile queue
	unbounded   atomic.Bool    // the node leaves without a deadline

	mu      sync.Mutex // guards what follows
	closed  bool
	drained bool
	leftAt  time.Time // when it began to drain
}

// newEnv returns the environment of the node named self.
func newEnv(self, zone string, ledger Ledger, peers Peers, log *slog.Logger) *env {
	var start [8]byte
	// Random, and not the node's boot: a queue's ids must stay unique also where a host opens
	// two engines.
	rand.Read(start[:])
	e := &env{
		ledger: ledger, peers: peers, log: log, hooks: hooks.Of(ledger), self: self, zone: zone,
		start:    binary.BigEndian.Uint64(start[:]),
		draining: make(chan struct{}),
	}
	e.ctx, e.stop = context.WithCancelCause(context.Background())
	e.interrupted, e.interrupt = context.WithCancel(context.Background())
	return e
}

// run runs fn in the background. Close waits for it, so fn must return when e.ctx ends. False: the
// engine is closed.
func (e *env) run(fn func()) bool {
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
func (e *env) enter() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed || e.drained {
		return false
	}
	e.handling.Add(1)
	e.undisturbed.Add(1)
	return true
}

func (e *env) leave() { e.handling.Done() }

// idle is closed when all Handle calls have returned. Close must not wait for that as for other
// work: a handler may ignore its ctx for ever.
func (e *env) idle() <-chan struct{} {
	idle := make(chan struct{})
	go func() { e.handling.Wait(); close(idle) }()
	return idle
}

// isDraining reports whether the node has stopped starting tasks.
func (e *env) isDraining() bool {
	select {
	case <-e.draining:
		return true
	default:
		return false
	}
}

// sleep waits; false: the engine ends.
func (e *env) sleep(d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-e.ctx.Done():
		return false
	}
}

// beginDrain ends the Handle calls. It may be called again.
func (e *env) beginDrain() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.drained {
		e.drained, e.leftAt = true, time.Now()
		// Handle calls see it and start nothing more; then they are waited for.
		close(e.draining)
	}
}

// stopWorkers begins the drain and interrupts the handlers when interrupt ends. told is closed when
// every handler has returned or was told to stop.
func (e *env) stopWorkers(interrupt context.Context) (told <-chan struct{}) {
	_, limited := interrupt.Deadline()
	e.unbounded.Store(!limited)
	context.AfterFunc(interrupt, e.interrupt)
	e.beginDrain()
	all := make(chan struct{})
	go func() { e.undisturbed.Wait(); close(all) }() // ends with Close at the latest
	return all
}

// drainingSince returns when the drain began, and false if it has not.
func (e *env) drainingSince() (time.Time, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.leftAt, e.drained
}

// close ends the context and waits for the background work, but not for handlers.
func (e *env) close() {
	e.mu.Lock()
	e.closed = true
	e.mu.Unlock()
	// Every ctx of ours hangs on this one, the handlers' included.
	e.stop(consensus.ErrClosed)
	e.work.Wait()
}

// isClosed reports whether close was called.
func (e *env) isClosed() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.closed
}
