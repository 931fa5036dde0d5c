package matrix

import (
	"context"
	"flag"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/test/kit/lagtest"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/site"
	"github.com/clatter-go/clatter/transport/memnet"
)

var showLogs = flag.Bool("matrix.logs", false, "print the logs of the nodes")

// A host is a machine, which keeps its disk when its node restarts. The matrix does not use
// nodetest, because it changes the build level of a node and moves disks between bubbles.
type host struct {
	name   string
	ip     string
	disk   *vfs.Mem
	level  int                       // the build level; 0 is the newest
	latest atomic.Pointer[node.Node] // for the goroutines of other hosts; it may be closed
	*boot                            // nil while the node is down

	diskless bool
	load     *lagtest.Load // nil unless the condition makes nodes late
}

// A boot is one start of a node, with the goroutines that use it.
type boot struct {
	node      *node.Node
	sites     func() *site.Sites
	client    lightClient
	processes []*process
	stopped   atomic.Bool // like stopping, but readable from a later bubble
	running   sync.WaitGroup

	ctx, stopping, stepping   context.Context // each is a child of the one before
	exit, beginStop, endSteps context.CancelFunc
	steps                     sync.WaitGroup
}

func newHost(name, ip string) *host { return &host{name: name, ip: ip, disk: vfs.NewMem()} }

func (h *host) addr() string        { return h.ip + ":7946" }
func (h *host) gatewayAddr() string { return h.ip + ":7947" }
func (h *host) clientAddr() string  { return h.ip + ":7948" }

func (h *host) start(network *memnet.Net, cfg node.Config) error {
	cfg.Name, cfg.Listen, cfg.Dir, cfg.Secret = h.name, h.addr(), "/data", cfg.Cluster+", in memory only"
	if h.diskless {
		cfg.Dir = ""
	}
	cfg.Logger = slog.New(slog.DiscardHandler)
	if *showLogs {
		cfg.Logger = slog.New(slog.NewTextHandler(os.Stdout, nil)).With("host", h.name)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	env := seam.Env{FS: h.disk, Listen: listen(network.Listen, h.load), BuildLevel: h.level}
	n, err := node.Start(seam.With(ctx, env), cfg)
	if err != nil {
		return err
	}
	b := &boot{node: n, sites: sync.OnceValue(func() *site.Sites { return site.Open(n) })}
	cfg.ClientOnly, cfg.Listen = true, h.clientAddr()
	b.client = lightClient{cfg: cfg, env: env, turn: make(chan struct{}, 1)}
	b.ctx, b.exit = context.WithCancel(context.Background())
	stopping, stop := context.WithCancel(b.ctx)
	b.stopping, b.beginStop = stopping, func() {
		b.stopped.Store(true)
		stop()
	}
	b.stepping, b.endSteps = context.WithCancel(b.stopping)
	h.boot = b
	h.latest.Store(n)
	return n.Ready(ctx)
}

// stop ends the node with the given call while its workload runs, and then ends the workload.
func (h *host) stop(end func(*node.Node) error) error {
	if h.boot == nil {
		return nil
	}
	h.beginStop()
	err := end(h.node)
	h.exit()
	h.steps.Wait()
	h.running.Wait()
	h.boot = nil
	return err
}
