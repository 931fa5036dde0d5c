package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/engine"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/lag"
	"github.com/clatter-go/clatter/internal/lease"
	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/seam/primitive"
	"github.com/clatter-go/clatter/internal/seam/queuehost"
	"github.com/clatter-go/clatter/internal/telemetry/hooks"
	"github.com/clatter-go/clatter/internal/telemetry/recorder"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node/internal/attach"
	"github.com/clatter-go/clatter/node/internal/datadir"
	"github.com/clatter-go/clatter/node/internal/hostaddr"
	"github.com/clatter-go/clatter/node/internal/ledger"
	"github.com/clatter-go/clatter/node/internal/operator"
	"github.com/clatter-go/clatter/node/internal/selfcheck"
	"github.com/clatter-go/clatter/transport"
)

// Start starts a node. It returns when the socket, the storage and gossip run and
// the first round of discovery was made; whether the cluster can be used is what
// [Node.Ready] waits for. ctx bounds the start only.
//
// Every fault of the configuration is in the error, each a [*ConfigError]. Other
// errors: [ErrDirInUse], [ErrNameTaken], an address that cannot be listened on, and
// a damaged log or snapshot, with its file and offset: it is never served from.
//
// On Windows it waits for a file that another program has open: 30 s in Dir, and 10 s for others.
func Start(ctx context.Context, cfg Config) (*Node, error) {
	if cfg.ClientOnly {
		cfg = cfg.asClient(seam.From(ctx))
	}
	cfg = cfg.withDefaults()
	if err := cfg.check(); err != nil {
		return nil, err
	}
	cfg.warnOfLiteralValues()
	return startPastScanners(ctx, cfg)
}

// startChecked is one try of Start. It leaves nothing open if it fails.
func startChecked(ctx context.Context, cfg Config) (*Node, error) {
	env := seam.From(ctx)
	if cfg.ClientOnly && env.Listen == nil {
		cfg.chooseClientAddress(ctx)
	}
	if env.FS == nil {
		env.FS = vfs.OS()
	}
	if env.Listen == nil {
		env.Listen = func(addr string) (net.PacketConn, error) { return net.ListenPacket("udp", addr) }
	}
	if err := cmp.Or(cfg.checkNewDir(env.FS), cfg.checkSecretKept(env.FS)); err != nil {
		return nil, err
	}
	secrets, err := secretsOf(&cfg)
	if err != nil {
		return nil, err
	}
	id, err := datadir.Claim(env.FS, cfg.Dir, cfg.Name)
	if err != nil {
		return nil, err
	}
	parts := &nodeParts{secrets: secrets, metrics: recorder.New(cfg.Class)}
	n := &Node{name: id.Name, cluster: cfg.Cluster, dirLock: id.Lock, parts: parts, closed: make(chan struct{})}
	parts.host.ClientOnly, parts.host.Zone = cfg.ClientOnly, cfg.Zone
	cfg.Logger = slog.New(selfcheck.DelayHandler{Handler: cfg.Logger.Handler(), Engine: &parts.started})
	record := parts.metrics
	if env.NoMetrics {
		record = nil
	}
	parts.hooks = hooks.New(hooks.Config{Node: id.Name, Hooks: cfg.Hooks, Recorder: record, Audit: n.audit, Logger: cfg.Logger})
	n.departure.init(cfg)
	n.memory = n.memoryMonitor(&cfg, seam.From(ctx)) // env has its defaults by now
	n.memoryOnly = cfg.Dir == "" && cfg.Backups.Store == nil
	n.scrapes.turn = make(chan struct{}, 1)
	if id.Fresh {
		err = cfg.checkFounding()
	}
	if err != nil {
		n.stop()
		return nil, err
	}
	if err := n.start(ctx, cfg, env, id); err != nil {
		n.stop()
		return nil, fmt.Errorf("start node %s: %w", id.Name, err)
	}
	context.AfterFunc(n.superseded(), func() { _ = n.Close() }) // Close keeps its error for later callers
	cfg.Logger.Info("node started", "node", n.name, "cluster", display.Text(n.cluster), "addr", n.Addr(), "dir", display.Text(cfg.Dir),
		"boot", id.Boot, "build_level", parts.engine.Status().BuildLevel)
	return n, nil
}

// start builds the rooms from the ground up. What is built when it returns an error, stop
// takes down.
func (n *Node) start(ctx context.Context, cfg Config, env seam.Env, id datadir.Identity) (err error) {
	parts := partsOf(n)
	backupKeys, err := cfg.Backups.keys()
	if err != nil {
		return err
	}
	cfg.warnOfLiteralSecrets("Secret", parts.secrets.Current())
	cfg.warnOfLiteralSecrets("Backups.Key", backupKeys)
	// Read before the socket opens, so that no peer sees this node without its cluster.
	clusterID, err := engine.StoredCluster(id.Files, datadir.ConsensusPath(cfg.Dir))
	if err != nil {
		return fmt.Errorf("start consensus: %w", err)
	}
	gate, enforces, err := n.openGate(&cfg, id.Name)
	if err != nil {
		return err
	}
	wire := transport.Config{Name: id.Name, Boot: id.Boot, Gate: gate, Enforces: enforces}
	wire.Client = parts.host.ClientOnly
	var advertised hostaddr.Choice
	if parts.wire, n.closeWire, err = openTransport(ctx, &cfg, env, wire, parts.secrets, &parts.host.Files, &advertised, false); err != nil {
		return err
	}
	advertised.Addr = parts.wire.Self().Addr.Addr()
	addrWatch := hostaddr.NewWatch(advertised)
	watchForPolicy(n, nil)
	startMembers := membership.Start
	if cfg.ClientOnly {
		startMembers, id.Again = operator.Observer(ctx), false
	}
	parts.members, err = startMembers(ctx, membership.Config{
		Transport: parts.wire, Join: cfg.Join, Discover: cfg.Discover, TraceSeeds: true, Pace: cfg.Pace.gossip(),
		Zone: cfg.Zone, Labels: cfg.Labels, ClusterID: clusterID, Logger: cfg.Logger,
	})
	if err != nil {
		return err
	}
	parts.wire.Use(parts.members)
	raft := deciding(n, cfg, env, id)
	parts.engine, err = engine.Start(ctx, raft)
	if err != nil {
		return err
	}
	parts.started.Store(new(lag.Delays(parts.engine)))
	watchForPolicy(n, parts.engine)
	n.startBackups(&cfg, env, backupKeys, raft.Seeded)
	n.answerStatusCalls(&cfg)
	n.answerAuditCalls(cfg.Logger)
	others := peers{parts.wire, parts.members, engine.NewPeerGate(parts.engine)}
	completeWiring(n, others)
	n.sessions = lease.NewKeeper(&observed{parts.engine.Client(), &parts.host.Node}, &parts.host.Node, id.Name, id.Boot, id.Origin, cfg.SessionTTL, cfg.Pace.leastTTL(), cfg.Logger)
	n.sessions.Unobserved = parts.engine.Client()
	n.counter, n.limiter, n.barrier = primitive.Counters.On(n.sessions), primitive.Limiters.On(n.sessions), primitive.Barriers.On(n.sessions)
	if id.Again {
		n.succeed(cfg.Logger)
	}
	queues := queuehost.Config{
		Ledger: ledger.Ledger{Keeper: n.sessions}, Peers: others, Labels: placed(cfg, id.Name), Zone: cfg.Zone, Logger: cfg.Logger,
		LeastLease: cfg.Pace.leastTTL(),
	}
	n.queues = ledger.Engines.New(&parts.host.Node, queues)
	n.offer(ctx, cfg, env)
	parts.host.ClusterVersion = n.clusterVersion
	parts.host.Add(&attach.Part{Close: parts.hooks.Metrics.Attach(parts.host.Files.Collect)})
	if n.rules != nil && n.rules.follow != nil {
		n.rules.follow(n, &cfg)
	}
	n.watchEnvironment(&cfg, env, addrWatch)
	n.watchMemory()
	n.watchDrain(&cfg)
	n.applyMemoryBytes(&cfg)
	return nil
}

// deciding gives consensus a directory of its own in Dir. datadir.Claim looks into that at the next start:
// a node that has a cluster there never founds another one.
func deciding(n *Node, cfg Config, env seam.Env, id datadir.Identity) engine.Config {
	parts := partsOf(n)
	c := engine.Config{
		Name: id.Name, Boot: id.Boot, Cluster: cfg.Cluster, Zone: cfg.Zone, FS: id.Files, Dir: datadir.ConsensusPath(cfg.Dir),
		Transport: parts.wire, Roster: roster{parts.members, &parts.host.Note}, Barred: n.obstacles, OnLeader: n.leaderObserver(cfg.Logger), Expect: cfg.Expect, FoundAlone: cfg.FoundAlone, NonVoter: cfg.NonVoter,
		Voters: cfg.Voters, Standbys: max(cfg.Standbys, 0), ReplaceAfter: cfg.ReplaceAfter, FinalizeAfter: cfg.FinalizeAfter,
		Pace: cfg.Pace.consensus(), Logger: cfg.Logger, Retain: engine.Retention(env.Retain), Access: n.access, Seeded: cfg.firstState(),
		Gated:       cfg.Backups.Strict,
		ReviveAfter: cfg.SessionTTL + cfg.SessionTTL/10, JoinComplete: cfg.JoinComplete,
		JoinLAN: slices.Contains(cfg.Join, "lan://"), CallWindow: cfg.callWindow(),
		ForgetfulTTL: cfg.forgetfulTTL(env), Started: time.Now(),
	}
	c.OnDeadDropped = func(queue string, dropped uint64) { parts.hooks.Queue(queue).DropDead(dropped) }
	c.OnCheckpointRefused = func(queue string) { parts.hooks.Queue(queue).RefuseCheckpoint() }
	if n.memory != nil {
		c.BeforeLoad = n.memory.BeforeLoad
	}
	return c
}

// succeed opens the node's session without being asked. That ends the session of the
// process before, whose locks would else stay taken until its lease is over.
func (n *Node) succeed(log *slog.Logger) {
	n.sessions.Go(func(ctx context.Context) {
		// Who leaves at once has not come to it, and there may have been no start before.
		if _, err := n.sessions.Default(ctx); err != nil && ctx.Err() == nil && !errors.Is(err, consensus.ErrClosed) {
			log.Warn("the session of this node's last start was not ended, it will expire", "node", n.name, "err", err)
		}
	})
}
