// Package selfcheck watches for what no operation of a node reports: a lost address or data directory,
// and a shortage of CPU.
package selfcheck

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/node/internal/hostaddr"
	"github.com/clatter-go/clatter/transport"
)

// checkEvery is how often a node checks that it still has its address and its data directory.
const checkEvery = 2 * time.Second

// Monitor holds the faults that no operation reports, because open sockets and files keep working.
type Monitor struct {
	Address  Fault // the advertised address is missing or has been replaced
	Replaced Fault // it has been replaced, so only a restart helps
	Dir      Fault

	mu      sync.Mutex
	longest [time.Minute / delayEvery]time.Duration // the longest delay of each of the last readings

	cancel   context.CancelFunc // nil until the checks run
	checking sync.WaitGroup
}

// Fault is the result of a periodic check.
type Fault struct {
	found  atomic.Pointer[error]
	failed bool       // the last check has found a fault
	Raised chan error // gets a new fault if it has room; may be nil
}

// Err returns the fault, or nil.
func (f *Fault) Err() error {
	if err := f.found.Load(); err != nil {
		return *err
	}
	return nil
}

// Text returns the fault, or "".
func (f *Fault) Text() string {
	if err := f.Err(); err != nil {
		return err.Error()
	}
	return ""
}

// record takes the result of a check. A fault is raised when two checks in a row have found it.
func (f *Fault) record(err error) (raised, cleared bool) {
	cleared = err == nil && f.found.Swap(nil) != nil
	raised = err != nil && f.failed && f.found.Swap(&err) == nil
	f.failed = err != nil
	if raised {
		select {
		case f.Raised <- err:
		default:
		}
	}
	return raised, cleared
}

// watch runs check until ctx ends, and logs each change.
func (f *Fault) watch(ctx context.Context, log *slog.Logger, what string, check func() error) {
	for wait.Sleep(ctx, checkEvery) {
		err := check()
		if raised, cleared := f.record(err); raised {
			log.Error("the node has lost its "+what, "err", err)
		} else if cleared {
			log.Info("the node has its " + what + " again")
		}
	}
}

// Start starts the checks. checkAddr and checkDir may be nil.
func (m *Monitor) Start(log *slog.Logger, wire *transport.Transport, checkAddr func(context.Context) error, checkDir func() error) {
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel, m.Replaced.Raised = cancel, make(chan error, 1)
	m.checking.Go(func() { m.watchDelay(ctx, log, wire) })
	if checkAddr != nil {
		m.checking.Go(func() { m.watchAddress(ctx, log, checkAddr) })
	}
	if checkDir != nil {
		m.checking.Go(func() { m.Dir.watch(ctx, log, "data directory", checkDir) })
	}
}

func (m *Monitor) watchAddress(ctx context.Context, log *slog.Logger, check func(context.Context) error) {
	m.Address.watch(ctx, log, "address", func() error {
		err := check(ctx)
		if !errors.As(err, new(*hostaddr.ReplacedError)) {
			m.Replaced.record(nil)
		} else if raised, _ := m.Replaced.record(err); raised {
			log.Error("the node's address has changed", "err", err)
		}
		return err
	})
}

// Close stops the checks, if they were started.
func (m *Monitor) Close() {
	if m.cancel != nil {
		m.cancel()
	}
	m.checking.Wait()
}
