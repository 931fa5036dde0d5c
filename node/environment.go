package node

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/node/internal/datadir"
	"github.com/clatter-go/clatter/node/internal/hostaddr"
)

// environmentEvery is how often a node checks that it still has its address and its data directory.
const environmentEvery = 2 * time.Second

// environment holds the faults that no operation reports, because open sockets and files keep working.
type environment struct {
	address, dir fault
	delays       delayHistory

	cancel   context.CancelFunc // nil until the checks run
	checking sync.WaitGroup
}

// fault is the result of a periodic check.
type fault struct {
	found  atomic.Pointer[error]
	raised chan error // gets a new fault if it has room; may be nil
}

func (f *fault) err() error {
	if err := f.found.Load(); err != nil {
		return *err
	}
	return nil
}

func (f *fault) text() string {
	if err := f.err(); err != nil {
		return err.Error()
	}
	return ""
}

// watch runs check until ctx ends. It reports a fault that two checks in a row have found.
func (f *fault) watch(ctx context.Context, log *slog.Logger, what string, check func() error) {
	for failed := false; ; {
		if !wait.Sleep(ctx, environmentEvery) {
			return
		}
		err := check()
		if err == nil && f.found.Swap(nil) != nil {
			log.Info("the node has its " + what + " again")
		} else if err != nil && failed && f.found.Swap(&err) == nil {
			log.Error("the node has lost its "+what, "err", err)
			select {
			case f.raised <- err:
			default:
			}
		}
		failed = err != nil
	}
}

// watchEnvironment starts the checks that apply to this node.
func (n *Node) watchEnvironment(cfg *Config, env seam.Env) {
	ctx, cancel := context.WithCancel(context.Background())
	e, log := &n.environment, cfg.Logger.With("node", n.name)
	e.cancel, e.address.raised = cancel, make(chan error, 1)
	e.checking.Go(func() { n.watchDelay(ctx, log) })
	if ip := n.wire.Self().Addr.Addr(); !ip.IsLoopback() && !n.departure.observer {
		if own, _ := hostaddr.Own(); slices.Contains(own, ip) { // otherwise it is forwarded to this machine
			e.checking.Go(func() { e.address.watch(ctx, log, "address", func() error { return hostaddr.CheckOwn(ip) }) })
		}
	}
	if dir, err := filepath.Abs(cfg.Dir); err == nil && cfg.Dir != "" && env.FS == vfs.OS() {
		check := datadir.Checker(dir, n.hasLog)
		e.checking.Go(func() { e.dir.watch(ctx, log, "data directory", check) })
	}
}

func (e *environment) close() {
	if e.cancel != nil {
		e.cancel()
	}
	e.checking.Wait()
}

func (n *Node) hasLog() bool {
	if n.engine.LocalState().Position().Index == 0 { // cheaper than Status, which reads all members
		return false
	}
	s := n.engine.Status()
	return slices.Contains(slices.Concat(s.Voters, s.Standbys), n.name)
}
