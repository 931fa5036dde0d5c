// Package selfcheck watches for what no operation of a node reports: a lost address or data directory,
// and a shortage of CPU.
package selfcheck

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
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
	Address, Dir Fault

	mu      sync.Mutex
	longest [time.Minute / delayEvery]time.Duration // the longest delay of each of the last readings

	cancel   context.CancelFunc // nil until the checks run
	checking sync.WaitGroup
}

// Fault is the result of a periodic check.
type Fault struct {
	found  atomic.Pointer[error]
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

// watch runs check until ctx ends. It reports a fault that two checks in a row have found.
func (f *Fault) watch(ctx context.Context, log *slog.Logger, what string, check func() error) {
	for failed := false; ; {
		if !wait.Sleep(ctx, checkEvery) {
			return
		}
		err := check()
		if err == nil && f.found.Swap(nil) != nil {
			log.Info("the node has its " + what + " again")
		} else if err != nil && failed && f.found.Swap(&err) == nil {
			log.Error("the node has lost its "+what, "err", err)
			select {
			case f.Raised <- err:
			default:
			}
		}
		failed = err != nil
	}
}

// Start starts the checks that apply. ip is the advertised address, or zero. checkDir may be nil.
func (m *Monitor) Start(log *slog.Logger, wire *transport.Transport, ip netip.Addr, checkDir func() error) {
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel, m.Address.Raised = cancel, make(chan error, 1)
	m.checking.Go(func() { m.watchDelay(ctx, log, wire) })
	if ip.IsValid() && !ip.IsLoopback() {
		if own, _ := hostaddr.Own(); slices.Contains(own, ip) { // otherwise it is forwarded to this machine
			m.checking.Go(func() { m.Address.watch(ctx, log, "address", func() error { return hostaddr.CheckOwn(ip) }) })
		}
	}
	if checkDir != nil {
		m.checking.Go(func() { m.Dir.watch(ctx, log, "data directory", checkDir) })
	}
}

// Close stops the checks, if they were started.
func (m *Monitor) Close() {
	if m.cancel != nil {
		m.cancel()
	}
	m.checking.Wait()
}
