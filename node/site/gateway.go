package site

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command/permit"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/telemetry/throttle"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/attach"
	"github.com/clatter-go/clatter/node/internal/inside"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/transport"
)

// gateway is a member of two networks: its site's, and the federation's.
type gateway struct {
	node *node.Node
	host *attach.Host
	cfg  Config
	name string // in the federation: site.node
	log  *slog.Logger

	ctx   context.Context // ends when the gateway stops
	wan   *transport.Transport
	paths paths

	serving atomic.Bool               // its node is in touch with a leader
	outage  atomic.Pointer[time.Time] // when serving was last false
	stats   counters
	pending atomic.Int64 // weight of the calls under way; see maxPending
	watches atomic.Int64
	reads   chan struct{} // see sharedReads
	warned  throttle.Log  // by message

	mu      sync.Mutex // guards what follows, and orders tasks.Add before tasks.Wait
	open    bool       // it takes streams
	streams int
	tasks   sync.WaitGroup
}

// gateways maps each *node.Node that Serve runs on to its *gateway.
var gateways sync.Map

func gatewayOf(n *node.Node) *gateway {
	v, _ := gateways.Load(n)
	g, _ := v.(*gateway)
	return g
}

// Serve makes n a gateway until ctx ends, and then returns nil. Run two or three in each site. It
// begins to serve once its own cluster has a quorum and room for its record; it does not wait for
// other sites.
//
// Every fault of cfg is a [*node.ConfigError], and so is a Site that differs from that of the
// cluster's other gateways. With node.Config.Authorize, n needs the action admin, or the error is
// [consensus.ErrDenied]. Without it, the gateway refuses all calls and logs why for as long as the
// cluster's voters have a policy. When the node is closed, the error is [consensus.ErrClosed], and with
// node.Config.ClientOnly it is [consensus.ErrInvalid].
func Serve(ctx context.Context, n *node.Node, cfg Config) error {
	host := inside.Host(n)
	if host == nil {
		return fmt.Errorf("serve as a gateway: %w", invalid("the node is nil or was not started"))
	}
	if host.ClientOnly {
		return fmt.Errorf("serve as a gateway on node %s: %w", n.Name(),
			invalid("the node is ClientOnly, and only members are gateways: use NonVoter for one that must not vote"))
	}
	err := cfg.normalize(n.Name(), host.Cluster)
	if checker := host.Access; err == nil && checker != nil { // it keeps sessions for the nodes of other sites
		if denied := checker.Cluster(checker.Self(), permit.Admin); denied != nil {
			err = denied
		}
	}
	if err == nil {
		g := &gateway{node: n, host: host, cfg: cfg, name: cfg.Site + "." + n.Name(), reads: make(chan struct{}, sharedReads)}
		g.log = host.Logger.With("gateway", g.name)
		err = g.runAttached(ctx)
	}
	if err != nil {
		return fmt.Errorf("serve as a gateway on node %s: %w", n.Name(), err)
	}
	return nil
}

// runAttached runs the gateway until ctx ends or the node closes.
func (g *gateway) runAttached(ctx context.Context) error {
	nodeLife, nodeClosed := context.WithCancel(context.Background())
	defer nodeClosed()
	life, stop := context.WithCancel(ctx)
	defer stop()
	g.ctx = life
	done := make(chan struct{})
	defer close(done)
	part := &attach.Part{Close: func() { nodeClosed(); stop(); <-done }}
	if !g.host.Add(part) {
		return consensus.ErrClosed
	}
	defer g.host.Remove(part)
	if _, running := gateways.LoadOrStore(g.node, g); running {
		return invalid("Serve is already running on this node")
	}
	defer gateways.Delete(g.node)

	err := g.run(nodeLife, stop)
	if _, misconfigured := errors.AsType[*node.ConfigError](err); misconfigured {
		return err
	}
	switch {
	case ctx.Err() != nil:
		return nil
	case nodeLife.Err() != nil:
		return consensus.ErrClosed
	}
	return err
}

// leaveTimeout bounds each farewell to a network.
const leaveTimeout = 2 * time.Second

// run serves until g.ctx ends, which stop causes. After nodeLife has ended it waits for no peer.
func (g *gateway) run(nodeLife context.Context, stop context.CancelFunc) error {
	c := &g.cfg
	network := &attach.Network{
		Name: g.name, Cluster: c.Federation, Boot: nextBoot(), Listen: c.Listen, Advertise: c.Advertise, Join: c.Join,
		Secret: c.Secret, SecretFile: c.SecretFile, TLS: c.TLS, PeerName: c.PeerName, Logger: g.log,
	}
	wan, closeWAN, err := g.host.Listen(g.ctx, network)
	if err != nil {
		return renameFields(err)
	}
	g.wan = wan
	defer func() { _ = closeWAN() }()

	catalog := service.Open(g.node, service.Config{Logger: g.log})
	defer func() { _ = catalog.Close() }() // without a quorum the record expires by itself
	slow := time.AfterFunc(2*silentAfter, func() {
		g.log.Warn("the gateway does not serve yet: it waits for a quorum of its own cluster, or for room in its store")
	})
	err = g.register(catalog)
	slow.Stop()
	if err != nil {
		return err
	}
	g.checkHealth(time.Now())
	wan.Answer(methodPing, g.answerPing)
	wan.Answer(methodMirrors, g.answerMirrors)
	wan.Handle(transport.ClassSite, func(ctx context.Context, from transport.Peer, s *transport.Stream) { g.serveSite(ctx, from.Name, s) })
	g.setOpen(true)
	g.host.Transport.Answer(methodReport, g.answerReport)
	g.host.Transport.Answer(methodLoop, g.answerLoop)
	g.host.Transport.Handle(transport.ClassSite, func(ctx context.Context, from transport.Peer, s *transport.Stream) { g.serveNode(ctx, from, s) })
	g.tasks.Go(g.monitor)
	defer g.host.Hooks.Metrics.Attach(g.metrics)()

	log := g.log
	if c.SecretFile != "" { // for the warning about a gateway that has another secret
		log = log.With("secret_file", display.Name(c.SecretFile))
	}
	members, err := membership.Start(g.ctx, membership.Config{Transport: wan, Join: network.Join, Pace: membership.WAN, Logger: log})
	if err == nil {
		wan.Use(members)
		g.log.Info("the node serves as a gateway", "site", c.Site, "addr", wan.Self().Addr.String())
		g.track(members)
	}
	stop()
	g.host.Transport.Answer(methodReport, nil)
	g.host.Transport.Answer(methodLoop, nil)
	g.host.Transport.Handle(transport.ClassSite, nil)
	g.setOpen(false)
	g.tasks.Wait()
	if err == nil {
		farewell, cancel := context.WithTimeout(nodeLife, g.host.Stretch(leaveTimeout))
		defer cancel()
		_ = members.Leave(farewell) // the others otherwise list this gateway as failed
	}
	return err
}

// register offers the gateway to its own site. It looks for a conflict before and afterwards,
// because gateways may start together; of those the one with the smallest name stays.
func (g *gateway) register(catalog *service.Catalog) error {
	check := func(yieldsTo func(other string) bool) error {
		all, err := catalog.Lookup(g.ctx, GatewayService)
		others := 0
		for _, in := range all {
			if in.Node == g.node.Name() || !yieldsTo(in.Node) {
				continue
			}
			if site := in.Meta["site"]; site != g.cfg.Site {
				return &node.ConfigError{Field: "Site", Reason: fmt.Sprintf(
					"%q, but gateway %s of the same cluster has %q: use one name on all of them",
					g.cfg.Site, in.Node, site)}
			}
			others++
		}
		if others >= MaxGateways {
			return fmt.Errorf("%w: site %s already has %d gateways, which is the limit", consensus.ErrOverloaded, g.cfg.Site, others)
		}
		return err
	}

	if err := check(func(string) bool { return true }); err != nil {
		return err
	}

	self := service.Instance{Name: GatewayService, Addr: g.node.Addr(), WANAddr: g.wan.Self().Addr.String(), Meta: map[string]string{"site": g.cfg.Site}}
	_, err := catalog.Register(g.ctx, self)
	retry := wait.Backoff{First: time.Second, Max: maxFullPause}
	for errors.Is(err, consensus.ErrOverloaded) && retry.Sleep(g.ctx) {
		_, err = catalog.Register(g.ctx, self) // the catalogue logs each refusal
	}
	if err != nil {
		return err
	}

	return check(func(other string) bool { return other < g.node.Name() })
}

var lastBoot atomic.Uint64

// nextBoot returns a boot number for the federation. The node's own does not do, because Serve may
// run several times on one node.
func nextBoot() uint64 {
	for {
		last := lastBoot.Load()
		if next := max(last+1, uint64(time.Now().UnixMicro())); lastBoot.CompareAndSwap(last, next) {
			return next
		}
	}
}

func (g *gateway) setOpen(open bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.open = open
}

var errStopped = &reasonError{"the gateway is starting or stopping", []error{ErrUnreachable}}

// enter counts a goroutine that run waits for, and that must call g.tasks.Done.
func (g *gateway) enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.open {
		g.tasks.Add(1)
	}
	return g.open
}

// admit counts a stream against MaxStreams until release is called.
func (g *gateway) admit() (release func(), err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.streams >= MaxStreams {
		g.stats.overloaded.Add(1)
		return nil, fmt.Errorf("%w: gateway %s serves %d streams, which is its limit: add a gateway", consensus.ErrOverloaded, g.name, MaxStreams)
	}
	g.streams++
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.streams--
	}, nil
}

// warn logs a message at most once a minute.
func (g *gateway) warn(message string, args ...any) {
	if g.warned.Allow(message, time.Minute) {
		g.log.Warn(message, args...)
	}
}

// Stats are the counters of one gateway since Serve began.
type Stats struct {
	Site string `json:"site"`
	// Addr is what other gateways dial. It is empty until the gateway serves.
	Addr string `json:"addr"`

	// Outbound streams are those of this site's nodes, and inbound ones those that this gateway
	// executes. They are open now.
	OutboundStreams int `json:"outbound_streams"`
	InboundStreams  int `json:"inbound_streams"`

	Forwarded  uint64 `json:"forwarded"`  // commands, reads and watches that it passed on for this site's nodes
	Executed   uint64 `json:"executed"`   // those that it accepted from callers
	Refused    uint64 `json:"refused"`    // those that Export or node.Config.Authorize does not allow, and probes while the node lacks the policy
	Overloaded uint64 `json:"overloaded"` // streams and requests beyond a limit
	Malformed  uint64 `json:"malformed"`  // frames and requests that could not be decoded
}

type counters struct {
	outbound, inbound                                   atomic.Int64
	forwarded, executed, refused, overloaded, malformed atomic.Uint64
}

// GatewayStats returns the counters of the gateway on n. ok is false unless [Serve] is running there.
func GatewayStats(n *node.Node) (stats Stats, ok bool) {
	g := gatewayOf(n)
	if g == nil {
		return Stats{}, false
	}
	c, addr := &g.stats, ""
	if g.enter() {
		addr = g.wan.Self().Addr.String()
		g.tasks.Done()
	}
	return Stats{
		Site: g.cfg.Site, Addr: addr, OutboundStreams: int(c.outbound.Load()), InboundStreams: int(c.inbound.Load()),
		Forwarded: c.forwarded.Load(), Executed: c.executed.Load(), Refused: c.refused.Load(),
		Overloaded: c.overloaded.Load(), Malformed: c.malformed.Load(),
	}, true
}
