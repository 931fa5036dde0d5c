package fleettest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node"
)

const (
	probePeriod  = 2 * time.Second
	restartDelay = time.Second
)

// stopSignal says how the platform stops a pod.
type stopSignal string

const (
	sigterm stopSignal = "SIGTERM"
	sigkill stopSignal = "SIGKILL"
)

// podSpec is what a pod is started from.
type podSpec struct {
	machine
	name     string
	nonVoter bool
	seeds    *seedList
}

// pod is a node that the platform restarts whenever its Run ends or its liveness probe fails.
type pod struct {
	podSpec
	level   int
	bucket  *bucket
	disk    vfs.FS                  // nil without a directory
	process atomic.Pointer[process] // the latest
	stop    context.CancelFunc
	killed  atomic.Bool
	stopped chan struct{}
}

func (p *pod) String() string { return p.name }

// process is one call of node.Run.
type process struct {
	*node.Node
	pod        *pod
	stop       context.CancelFunc
	sawHistory atomic.Bool
	dismissed  atomic.Bool // an operator has stopped it
	exited     chan struct{}
	err        error // of Run; read after exited
}

func (p *process) running() bool {
	select {
	case <-p.exited:
		return false
	default:
		return !p.pod.killed.Load()
	}
}

func (p *process) live() bool {
	w := httptest.NewRecorder()
	p.Handler().ServeHTTP(w, httptest.NewRequestWithContext(context.Background(), http.MethodGet, "/livez/replica", nil))
	return w.Code == http.StatusOK
}

// ready is the readiness probe.
func (p *pod) ready() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	return p.process.Load().Ready(ctx)
}

// newSpecs returns pods with new names on new machines.
func (f *fleet) newSpecs(n int, nonVoter bool) (specs []podSpec) {
	for range n {
		specs = append(specs, podSpec{machine: f.newMachine(), name: f.newName(), nonVoter: nonVoter, seeds: f.seeds})
	}
	return specs
}

func (f *fleet) newName() string {
	f.names++
	return fmt.Sprint("p", f.names)
}

// start lists pods, and returns when their nodes have started.
func (f *fleet) start(specs ...podSpec) (pods []*pod) {
	for _, s := range specs {
		s.seeds.set(s.addr, !s.nonVoter || f.joinComplete)
	}
	started := make(chan error, len(specs))
	for _, s := range specs {
		ctx, stop := context.WithCancel(context.Background())
		p := &pod{podSpec: s, level: f.level, bucket: f.bucket, stop: stop, stopped: make(chan struct{})}
		if f.disks {
			p.disk = vfs.NewMem()
		}
		go func() {
			defer close(p.stopped)
			err := f.run(p)
			if started <- err; err == nil {
				f.supervise(ctx, p)
			}
		}()
		pods, f.pods = append(pods, p), append(f.pods, p)
	}
	for range specs {
		require.NoError(f.t, <-started)
	}
	return pods
}

// stop stops pods at the same moment, and returns when they have ended. They stay listed.
func (f *fleet) stop(signal stopSignal, pods ...*pod) {
	pods = slices.Clone(pods)
	f.journal.event("%s %v", signal, pods)
	for _, p := range pods {
		if signal == sigkill {
			p.killed.Store(true)
			f.net.Isolate(p.addr)
		}
	}
	for _, p := range pods {
		p.stop()
	}
	for _, p := range pods {
		<-p.stopped
		f.net.Rejoin(p.addr)
	}
	f.pods = slices.DeleteFunc(f.pods, func(p *pod) bool { return slices.Contains(pods, p) })
}

func unlist(pods ...*pod) {
	for _, p := range pods {
		p.seeds.set(p.addr, false)
	}
}

// supervise keeps a pod running until ctx ends.
func (f *fleet) supervise(ctx context.Context, p *pod) {
	for {
		proc := p.process.Load()
		for proc.running() && proc.live() && sleep(ctx, probePeriod) {
		}
		if p.killed.Load() {
			_ = proc.Close() // a crash reports nothing
		}
		proc.stop()
		<-proc.exited
		if !sleep(ctx, restartDelay) {
			return
		}
		if !errors.Is(proc.err, node.ErrSuperseded) && !proc.dismissed.Load() {
			f.t.Errorf("%s has ended or failed its liveness probe, and Run returned %v", p, proc.err)
		}
		if err := f.run(p); err != nil {
			f.t.Error(err)
			return
		}
	}
}

// run starts a process in a pod.
func (f *fleet) run(p *pod) error {
	f.journal.event("start %s at %s, build level %d, clock offset %v, non-voter %t", p, p.addr, p.level, p.offset, p.nonVoter)
	env := seam.Env{BuildLevel: p.level, FS: p.disk, Listen: func(addr string) (net.PacketConn, error) { return f.net.Listen(addr) }}
	ctx, stop := context.WithCancel(seam.With(context.Background(), env))
	proc := &process{pod: p, stop: stop, exited: make(chan struct{})}
	started := make(chan struct{})
	go func() {
		defer close(proc.exited)
		proc.err = node.Run(ctx, f.config(proc), func(ctx context.Context, n *node.Node) error {
			proc.Node = n
			close(started)
			f.checker.work(ctx, proc)
			return nil
		})
		if !p.killed.Load() {
			f.journal.event("%s exits with %v", p, proc.err)
		}
	}()
	select {
	case <-started:
		p.process.Store(proc)
		return nil
	case <-proc.exited:
		return fmt.Errorf("start %s: %w", p, proc.err)
	}
}

func (f *fleet) config(proc *process) node.Config {
	p := proc.pod
	cfg := node.Config{
		Name: p.name, Cluster: "fleet", Secret: "the secret of this fleet", Listen: p.addr, NonVoter: p.nonVoter,
		Expect: min(f.size, 3), JoinComplete: f.joinComplete, SessionTTL: sessionTTL, ReplaceAfter: 5 * time.Second, FinalizeAfter: 24 * time.Hour,
		Logger: slog.New(slog.NewTextHandler(f.journal, nil)).With("pod", p.name),
	}
	switch f.list {
	case service:
		cfg.Discover = p.seeds
	case fullJoin:
		for i := range f.size + f.nonVoters {
			cfg.Join = append(cfg.Join, address(i))
		}
	case partialJoin:
		cfg.Join = []string{address(0), address(1), address(2)}
	}
	if p.disk != nil {
		cfg.Dir = "/data"
	}
	if f.store {
		cfg.Backups = node.BackupConfig{Store: mount{p.bucket, proc}, Interval: backupInterval, Strict: f.strict}
	}
	if f.conditional {
		cfg.Backups.Store = conditionalMount{mount{p.bucket, proc}}
	}
	if f.configure != nil {
		f.configure(&cfg)
	}
	return cfg
}

// sleep reports whether d has passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
	return ctx.Err() == nil
}
