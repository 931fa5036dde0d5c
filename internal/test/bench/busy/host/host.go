// Package host is the program that embeds a system in the busy benchmark. It is the same for all systems.
package host

import (
	"context"
	"io"
	"log/slog"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"github.com/clatter-go/clatter/internal/test/bench/child"
)

const (
	callTimeout = 5 * time.Second // a Put that takes longer has failed, and counts with the time it took
	pause       = 200 * time.Millisecond
	settle      = 2 * time.Second // before and after the load
)

// Order tells a host what to do. It gets one to start, and one more when the load is to begin.
type Order struct {
	Number            int // of this process; the voters come first
	Voters, NonVoters int
	Port              int // the first of the cluster's loopback ports
	Dir               string
	Lead              string // the voter that is to lead before the load, or ""
	WAN, Verbose      bool

	Goroutines int // that compute
	Real       bool
	Time       time.Duration
}

// Name returns the name of the process with that number.
func Name(number int) string { return string(rune('a' + number)) }

// Report is what a host says: once when it holds everything, and once after the load.
type Report struct {
	Leader                  string
	Term                    uint64
	Lost, Cancelled, Failed int64
	Puts, Delays            []time.Duration
}

// System is an embedded member of a cluster.
type System interface {
	// Holds returns what the host is to keep.
	Holds() []Hold
	Put(ctx context.Context) error
	Leader(ctx context.Context) (name string, term uint64, err error)
	// Transfer makes that voter the leader. Only the leader calls it.
	Transfer(ctx context.Context, to string) error
}

// Hold is a lock, a leadership or a running task.
type Hold struct {
	Name string
	Task bool
	// Do acquires it, and calls held with a context that ends when it is lost.
	Do func(ctx context.Context, held func(context.Context) error) error
}

// Run starts a system, follows the parent's orders, and returns when the parent has gone.
func Run(start func(context.Context, Order, *slog.Logger) (System, error)) error {
	ctx := context.Background()
	orders := child.Orders[Order]()
	o, ok := <-orders
	if !ok {
		return nil
	}

	logs := io.Discard
	if o.Verbose {
		logs = os.Stderr
	}
	h := &host{log: slog.New(slog.NewTextHandler(logs, nil)).With("at", Name(o.Number))}
	var err error
	if h.system, err = start(ctx, o, h.log); err != nil {
		return err
	}

	h.acquire(ctx)
	if err := h.awaitLeader(ctx, o); err != nil {
		return err
	}
	if err := h.report(ctx, Report{}); err != nil {
		return err
	}

	for o := range orders { // the others may still need this voter after its last report
		if err := h.report(ctx, h.load(ctx, o)); err != nil {
			return err
		}
	}
	return nil
}

type host struct {
	system          System
	log             *slog.Logger
	lost, cancelled atomic.Int64
}

// acquire returns when everything is held. From then on it counts each loss and acquires the thing again.
func (h *host) acquire(ctx context.Context) {
	var held sync.WaitGroup
	for _, hold := range h.system.Holds() {
		losses := &h.lost
		if hold.Task {
			losses = &h.cancelled
		}
		held.Add(1)
		got := sync.OnceFunc(held.Done)
		go func() {
			for ; ; time.Sleep(pause) {
				err := hold.Do(ctx, func(ctx context.Context) error {
					got()
					<-ctx.Done()
					losses.Add(1)
					h.log.Warn("busy: lost", "what", hold.Name, "cause", context.Cause(ctx))
					return ctx.Err()
				})
				h.log.Info("busy: trying again", "what", hold.Name, "err", err)
			}
		}()
	}
	held.Wait()
}

// awaitLeader returns when the chosen voter leads.
func (h *host) awaitLeader(ctx context.Context, o Order) error {
	for ; o.Lead != ""; time.Sleep(pause) {
		leader, _, err := h.system.Leader(ctx)
		if err != nil || leader == o.Lead {
			return err
		}
		if leader == Name(o.Number) {
			h.log.Info("busy: transferred the leadership", "to", o.Lead, "err", h.system.Transfer(ctx, o.Lead))
		}
	}
	return nil
}

func (h *host) report(ctx context.Context, r Report) (err error) {
	time.Sleep(settle)
	if r.Leader, r.Term, err = h.system.Leader(ctx); err != nil {
		return err
	}
	r.Lost, r.Cancelled = h.lost.Swap(0), h.cancelled.Swap(0)
	return child.Report(r)
}

// load computes if this host is to be busy. Meanwhile it times Puts, and trips through the run queue.
func (h *host) load(ctx context.Context, o Order) (r Report) {
	h.log.Info("busy: the load begins", "busy", o.Goroutines > 0)
	end := time.Now().Add(o.Time)
	var wg sync.WaitGroup
	repeat := func(step func()) {
		wg.Go(func() {
			for time.Now().Before(end) {
				step()
			}
		})
	}

	for range o.Goroutines {
		repeat(func() { compute(o.Real) })
	}

	repeat(func() {
		began := time.Now()
		runtime.Gosched()
		r.Delays = append(r.Delays, time.Since(began))
		time.Sleep(pause)
	})

	repeat(func() {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		began := time.Now()
		err := h.system.Put(ctx)
		r.Puts = append(r.Puts, time.Since(began))
		if err != nil {
			r.Failed++
			h.log.Warn("busy: a Put failed", "err", err)
		}
		time.Sleep(pause)
	})

	wg.Wait()
	return r
}

var sink atomic.Uint64

// compute occupies a P for some milliseconds. The runtime is not told of a raw system call, so it takes
// the sleeping goroutine for a running one, and preempts it like one.
//
//go:noinline
func compute(burn bool) {
	if !burn {
		nap := syscall.Timespec{Nsec: 5e6}
		_, _, _ = syscall.RawSyscall(syscall.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&nap)), 0, 0) // preemption interrupts it
		return
	}
	x := uint64(1)
	for range 3_000_000 {
		x = x*6364136223846793005 + 1
	}
	sink.Store(x)
}
