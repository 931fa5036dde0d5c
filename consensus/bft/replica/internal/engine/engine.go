// Package engine runs one replica. CometBFT's consensus state machine and its
// gossip order the requests, and package server executes them.
//
// The engine is assembled from CometBFT's parts instead of its node, and
// replaces four of them:
//
//   - Transport (package mesh). A CometBFT node that is stopping can accept a
//     redial and leave it open. The peer then refuses the restarted node as a
//     duplicate until a ping times out, after 105 s. Here a new connection replaces
//     the old one. CometBFT's transport also panics when Accept fails.
//   - Block sync and state sync (catchup.go, transfer.go). CometBFT's run only at
//     start and believe the height that any one peer claims, and its state sync
//     needs RPC servers.
//   - The mempool (pool.go), because clients already send to every replica. It
//     also fits proposals to the links (budget.go).
//   - The evidence pool (proof.go). CometBFT puts evidence into blocks, and a
//     replica that began at a checkpoint cannot validate such a block.
package engine

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/server"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/datadir"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/mesh"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/duration"
)

const (
	// DefaultTimeout is the default of Config.Timeout.
	DefaultTimeout = 200 * time.Millisecond
	// checkpointEvery is a rule of the cluster: blocks carry the last checkpoint's hash.
	checkpointEvery = 1000
	// protocolVersion covers the frames between replicas and the rules for blocks.
	protocolVersion = 1
	// failedGrace bounds Close after a failure, which can leave goroutines blocked inside CometBFT.
	failedGrace = 10 * time.Second
)

// ErrNotReplica is documented in package replica.
var ErrNotReplica = errors.New("the key is not that of a replica")

var errClosed = errors.New("the replica is closed")

// Config is replica.Config and the settings of tests.
type Config struct {
	Charter                bft.Charter
	Key                    ed25519.PrivateKey
	Dir                    string
	New                    bool
	Import                 []byte
	Listener, PeerListener net.Listener
	Timeout                time.Duration
	FinalizeAfter          time.Duration
	Log                    *slog.Logger

	checkpointEvery int64
	propose         func(txs [][]byte) [][]byte
	rewrite         func(to string, f mesh.Frame) []mesh.Frame
}

// Engine is a running replica.
type Engine struct {
	cfg     Config
	key     ed25519.PublicKey
	name    string
	chainID string
	log     *slog.Logger
	dir     *datadir.Dir
	server  *server.Server
	mesh    *mesh.Mesh
	pool    *pool
	proofs  *proofs

	// firstCharter is the hash of version 1 or of the imported state, or zero if the replica joined later.
	firstCharter [sha256.Size]byte

	ctx      context.Context
	stop     context.CancelCauseFunc
	done     chan struct{}
	closeErr error // set before done is closed

	height      atomic.Int64  // of the last applied block
	applied     chan struct{} // signaled when height rises
	viewChanges atomic.Uint64
	transfers   atomic.Uint64
	caughtUp    atomic.Bool // see maySign
	lastBlock   atomic.Pointer[time.Time]
	consent     atomic.Pointer[[]byte] // to this build's rules, once given
	warnings    throttle

	settingPeers sync.Mutex // keeps an older list from overwriting a newer one
	tryNewest    bool       // which charter's addresses setPeers has preferred

	mu      sync.Mutex
	charter bft.Charter // in force at the last applied block
	chain   *chain      // nil while the replica has no state, or replaces it
	peers   map[*peer]struct{}
}

// Start replays the stored blocks and starts the replica. It closes the
// listeners if it fails.
func Start(ctx context.Context, cfg Config) (*Engine, error) {
	e := &Engine{cfg: cfg, done: make(chan struct{}), applied: make(chan struct{}, 1), peers: map[*peer]struct{}{}}
	e.ctx, e.stop = context.WithCancelCause(context.Background())
	if err := catch(func() error { return e.open(ctx) }); err != nil {
		e.stop(err)
		_ = e.release() // the first error says more
		return nil, display.Error(err)
	}
	go func() {
		defer close(e.done)
		var wg sync.WaitGroup
		wg.Go(e.forward)
		wg.Go(e.monitor)
		e.fail(catch(e.follow))
		wg.Wait()
		e.closeErr = e.release()
	}()
	return e, nil
}

func (e *Engine) open(ctx context.Context) (err error) {
	if err := e.configure(); err != nil {
		return err
	}
	imported, err := importedState(&e.cfg)
	if err != nil {
		return err
	}

	if e.dir, err = datadir.Open(e.cfg.Dir, e.cfg.Charter, e.key, e.cfg.New); err != nil {
		return fmt.Errorf("open %s: %w", e.cfg.Dir, err)
	}
	if e.server, err = server.New(server.Config{Charter: e.dir.First, Key: e.cfg.Key, Log: e.log, Report: e.report}); err != nil {
		return err
	}

	e.charter = e.server.Charter()
	e.pool = newPool(e.server.Check)
	e.pool.budget.timeout = e.cfg.Timeout
	if e.dir.Unused() && e.dir.First.Version == 1 {
		e.giveConsent() // a new cluster has no build to return to
	}
	e.proofs = &proofs{engine: e, byKey: map[string]Proof{}}
	if e.dir.First.Version == 1 {
		e.firstCharter = e.dir.First.Hash()
	}

	if err := e.restoreOrigin(imported); err != nil {
		return fmt.Errorf("open %s: %w", e.cfg.Dir, err)
	}
	if !e.dir.Unused() {
		if e.chain, err = openChain(ctx, e); err != nil {
			return fmt.Errorf("open %s: %w", e.cfg.Dir, err)
		}
	}

	if err := datadir.CheckCharter(e.server.Charter(), e.cfg.Charter); err != nil {
		return fmt.Errorf("open %s: %w", e.cfg.Dir, err)
	}
	e.adopt(e.server.Charter())

	if err := e.listen(); err != nil {
		return err
	}

	e.proofs.load()
	if e.chain == nil {
		e.setPeers(nil)
		if e.dir.First.Version == 1 {
			e.log.Info("waiting for the other replicas to confirm the charter", "needed", e.charter.Quorum()-1)
		} else {
			e.log.Info("waiting for a checkpoint from the other replicas", "charter_version", e.charter.Version)
		}
	} else {
		if err := e.run(e.swap(nil)); err != nil {
			return err
		}
		e.server.Serve(e.cfg.Listener, e)
	}

	e.mesh.Listen()
	return nil
}

func (e *Engine) configure() error {
	cfg := &e.cfg
	if err := cfg.Charter.Validate(); err != nil {
		return err
	}
	if _, err := bft.FormatKey(cfg.Key); err != nil {
		return err
	}

	if cfg.Dir == "" {
		return errors.New("the data directory is not set; a replica must remember what it has signed")
	}
	if abs, err := filepath.Abs(cfg.Dir); err == nil {
		cfg.Dir = abs // so that errors reveal a wrong working directory
	}

	if cfg.Timeout == 0 {
		cfg.Timeout = DefaultTimeout
	}
	if cfg.Timeout < 10*time.Millisecond || cfg.Timeout > time.Minute {
		return fmt.Errorf("the timeout is %v; it must be between 10ms and 1m", cfg.Timeout)
	}

	if cfg.FinalizeAfter == 0 {
		cfg.FinalizeAfter = DefaultFinalizeAfter
	}
	// Finalizing cannot be undone, so a number such as 3600 must not pass for a duration.
	if err := duration.Interval(cfg.FinalizeAfter); err != nil && cfg.FinalizeAfter != time.Nanosecond {
		return fmt.Errorf("FinalizeAfter: %w", err)
	}

	if cfg.checkpointEvery == 0 {
		cfg.checkpointEvery = checkpointEvery
	}
	if cfg.Log == nil {
		cfg.Log = slog.Default()
	}

	cfg.Charter, cfg.Key = cfg.Charter.Clone(), slices.Clone(cfg.Key)
	e.key, e.charter, e.chainID = cfg.Key.Public().(ed25519.PublicKey), cfg.Charter, chainID(cfg.Charter)
	self, err := e.self()
	e.name, e.log = self.Name, cfg.Log.With("replica", self.Name)
	return err
}

// chainID is part of every signed vote. CometBFT limits it to 50 characters.
func chainID(c bft.Charter) string {
	sum := sha256.Sum256([]byte(c.Name))
	return fmt.Sprintf("clatter-%x", sum[:20])
}

func (e *Engine) self() (bft.Replica, error) {
	charter := e.newestCharter()
	if r, ok := findReplica(charter, e.key); ok {
		return r, nil
	}
	return bft.Replica{}, fmt.Errorf("%w: version %d of the charter has no replica with key %s", ErrNotReplica, charter.Version, bft.FormatPublicKey(e.key))
}

func findReplica(c bft.Charter, key ed25519.PublicKey) (bft.Replica, bool) {
	for _, r := range c.Replicas {
		if r.Key.Equal(key) {
			return r, true
		}
	}
	return bft.Replica{}, false
}

func (e *Engine) listen() error {
	self, err := e.self()
	if err != nil {
		return err
	}
	if e.cfg.Listener == nil {
		if e.cfg.Listener, err = net.Listen("tcp", self.Addr); err != nil {
			return fmt.Errorf("listen for clients: %w", err)
		}
	}
	if e.cfg.PeerListener == nil {
		if e.cfg.PeerListener, err = net.Listen("tcp", self.PeerAddr); err != nil {
			return fmt.Errorf("listen for replicas: %w", err)
		}
	}
	e.mesh, err = mesh.New(mesh.Config{
		Key: e.cfg.Key, Protocol: fmt.Sprintf("%s/%d", e.chainID, protocolVersion), Listener: e.cfg.PeerListener,
		Log: e.log, Serve: e.serve, Priority: priority, Rewrite: e.cfg.rewrite,
	})
	return err
}

// run starts consensus on c. Links from before are closed, because CometBFT's
// gossip never repeats on one link what it has sent.
func (e *Engine) run(c *chain) error {
	if err := catch(c.start); err != nil {
		return errors.Join(err, c.close())
	}
	e.swap(c)
	c.updatePeers()
	return nil
}

// swap replaces the chain and closes the links that were made for the old one.
func (e *Engine) swap(c *chain) *chain {
	e.mu.Lock()
	defer e.mu.Unlock()
	old := e.chain
	e.chain = c
	for p := range e.peers {
		p.link.Close()
	}
	return old
}

func (e *Engine) release() error {
	var errs []error
	if e.mesh != nil {
		e.mesh.Close()
	}
	if c := e.swap(nil); c != nil {
		errs = append(errs, c.close())
	}
	if e.server != nil {
		errs = append(errs, e.server.Close())
	}
	for _, l := range []net.Listener{e.cfg.Listener, e.cfg.PeerListener} {
		if l != nil {
			_ = l.Close() // usually closed already
		}
	}
	if e.dir != nil {
		errs = append(errs, e.dir.Close())
	}
	return errors.Join(errs...)
}

// fail stops the replica, unless err is nil or it has stopped already.
func (e *Engine) fail(err error) {
	if err != nil && e.ctx.Err() == nil {
		err = display.Error(err)
		e.log.Error("the replica stops", "err", err)
		e.stop(err)
	}
}

// Stopped is closed when the replica fails or Close is called.
func (e *Engine) Stopped() <-chan struct{} { return e.ctx.Done() }

// Err returns why the replica failed, or nil.
func (e *Engine) Err() error {
	if err := context.Cause(e.ctx); !errors.Is(err, errClosed) {
		return err
	}
	return nil
}

// Close stops the replica and waits for it.
func (e *Engine) Close() error {
	e.stop(errClosed)
	var grace <-chan time.Time
	if e.Err() != nil {
		grace = time.After(failedGrace)
	}
	select {
	case <-e.done:
		return e.closeErr
	case <-grace:
		return fmt.Errorf("the replica did not release its files after it failed: %w", e.Err())
	}
}

// Lie makes the replica misbehave towards clients.
func (e *Engine) Lie(f server.Faults) { e.server.Lie(f) }

// Submit implements server.Engine.
func (e *Engine) Submit(tx []byte) error {
	vote := server.IsVote(tx)
	err := e.pool.add(tx, vote)
	if err == nil && vote {
		e.mesh.Broadcast(mesh.Frame{Kind: kindTx, Body: tx})
	}
	return err
}

func (e *Engine) currentCharter() bft.Charter {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.charter
}

func (e *Engine) currentChain() *chain {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.chain
}

// adopt takes an applied charter, unless a replay has gone back to an older one.
func (e *Engine) adopt(applied bft.Charter) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if applied.Version >= e.charter.Version {
		e.charter = applied
	}
}

// currentPeers returns the peers that this replica works with.
func (e *Engine) currentPeers() []*peer {
	return slices.DeleteFunc(e.linkedPeers(), func(p *peer) bool { return !p.admitted.Load() })
}

func (e *Engine) linkedPeers() []*peer {
	e.mu.Lock()
	defer e.mu.Unlock()
	peers := make([]*peer, 0, len(e.peers))
	for p := range e.peers {
		peers = append(peers, p)
	}
	return peers
}

// catch returns a panic as an error. CometBFT reports bad input and disk errors by panicking.
func catch(f func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%v", r)
		}
	}()
	return f()
}
