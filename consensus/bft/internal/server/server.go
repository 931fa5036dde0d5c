// Package server is a replica of Byzantine mode without the agreement protocol. It runs the
// application on the blocks that an engine has decided, serves clients over TLS, and votes on time.
package server

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/app"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/wait"
)

// Engine orders transactions. It calls [Server.Check] before it keeps one, and [Server.Apply] with
// each decided block.
type Engine interface {
	// Submit offers a transaction and does not wait for its block. It may lose it. It is called from
	// many goroutines, and never under a lock of the server.
	Submit(tx []byte) error
}

// Config is what a server needs.
type Config struct {
	// Charter must be the cluster's first one if blocks are applied from height 1. Before Restore,
	// any charter of the cluster will do.
	Charter bft.Charter
	Key     ed25519.PrivateKey
	Log     *slog.Logger  // nil is slog.Default
	Report  func() []byte // answers an inquiry, if set
}

// CheckpointError says why a checkpoint cannot be restored.
type CheckpointError = app.CheckpointError

// Server is safe for concurrent use.
type Server struct {
	cluster string
	key     ed25519.PrivateKey
	log     *slog.Logger
	report  func() []byte
	tls     *tls.Config

	ctx      context.Context // ends with Close
	stop     context.CancelFunc
	work     sync.WaitGroup
	applied  wait.Signal // wakes the time voter
	verified verified
	pending  pending
	clients  clients
	liar     liar

	writer sync.Mutex // is held by Apply and Restore until the clients have been told, and taken first

	mu        sync.RWMutex
	app       *app.App
	stepBegan time.Time // when the current step began, by this replica's clock
}

// New returns a server with the state before the first block.
func New(cfg Config) (*Server, error) {
	if err := wire.CheckPrivate(cfg.Key); err != nil {
		return nil, &bft.KeyError{Reason: err.Error()}
	}
	state, err := app.New(cfg.Charter)
	if err != nil {
		return nil, err
	}
	s := &Server{
		cluster:   cfg.Charter.Name,
		key:       slices.Clone(cfg.Key),
		log:       cfg.Log,
		report:    cfg.Report,
		applied:   wait.NewSignal(),
		app:       state,
		stepBegan: time.Now(),
	}
	if s.log == nil {
		s.log = slog.Default()
	}
	if s.tls, err = wire.TLS(s.key, s.admitClient); err != nil {
		return nil, err
	}
	s.ctx, s.stop = context.WithCancel(context.Background())
	return s, nil
}

// Serve starts to accept clients on l, which carries plain TCP, and to vote on time. It returns at
// once. Call it once, and not beside Close.
func (s *Server) Serve(l net.Listener, e Engine) {
	s.work.Go(func() {
		<-s.ctx.Done()
		_ = l.Close() // its owner may have closed it already
	})
	s.work.Go(func() { s.accept(l, e) })
	s.work.Go(func() { s.voteOnTime(e) })
	s.work.Go(s.heartbeat)
}

// Close closes the listener and all connections, and waits for the server's goroutines. The state
// can still be read and changed afterwards.
func (s *Server) Close() error {
	s.stop()
	s.work.Wait()
	return nil
}

// Apply executes a decided block and sends the answers. The block may contain anything. It fails
// only if height is not the next one, or with [ErrNewerRules]. amended reports that the charter has
// changed, which it does at most once in a block.
func (s *Server) Apply(height uint64, txs [][]byte) (amended bool, err error) {
	s.writer.Lock()
	defer s.writer.Unlock()
	s.mu.Lock()
	if last := s.app.Height(); height != last+1 {
		s.mu.Unlock()
		return false, fmt.Errorf("apply block %d: the last block was %d", height, last)
	}
	step, rules := s.app.Step(), s.app.Rules()
	out := s.app.Apply(txs, s.verify)
	s.noteTime(s.app.Step()-step, rules)
	s.mu.Unlock()
	if out.Rules > NewestRules {
		return false, fmt.Errorf(
			"%w: block %d raises them to %d, and this build has %d; start a newer build on the same directory",
			ErrNewerRules, height, out.Rules, NewestRules)
	}
	s.pending.ordered(txs)
	s.applied.Notify()

	// Letters go first, so that a member who removes itself hears that it has succeeded.
	for _, m := range out.Mail {
		s.post(m)
	}
	s.clients.wake(out.Changes)
	if out.Amended {
		s.announceCharter()
	}
	for _, cause := range out.Panics {
		s.log.Error("the state machine failed on a request, which was refused", "height", height, "cause", cause)
	}
	return out.Amended, nil
}

// Height returns the height of the last block.
func (s *Server) Height() uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.app.Height()
}

// Charter returns the charter in force.
func (s *Server) Charter() bft.Charter {
	s.mu.RLock()
	defer s.mu.RUnlock()
	c, _ := s.app.Charter()
	return c.Clone()
}

// EncodedCharter returns the binary form of the charter in force. The caller must not change it.
func (s *Server) EncodedCharter() []byte {
	s.mu.RLock()
	defer s.mu.RUnlock()
	_, encoded := s.app.Charter()
	return encoded
}

// Checkpoint returns the whole state. Replicas at the same height return the same bytes.
func (s *Server) Checkpoint() []byte {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.app.Checkpoint()
}

// Restore replaces the state by a checkpoint whose SHA-256 must be sum. Any error is a
// *[CheckpointError], and leaves the state as it was.
func (s *Server) Restore(checkpoint []byte, sum [sha256.Size]byte) error {
	state, err := app.FromCheckpoint(checkpoint, sum)
	if err != nil {
		return err
	}
	if c, _ := state.Charter(); c.Name != s.cluster {
		return &CheckpointError{Reason: fmt.Sprintf("it is of cluster %q, not %q", c.Name, s.cluster)}
	}
	s.writer.Lock()
	defer s.writer.Unlock()
	s.mu.Lock()
	s.app, s.stepBegan = state, time.Now()
	s.mu.Unlock()
	s.pending.reset()
	s.applied.Notify()
	s.announceCharter()
	return nil
}

// Status is a replica's view of itself.
type Status struct {
	Height         uint64
	Step           uint64 // of cluster time
	CharterVersion uint64
	Clients        int
}

// Status returns the current status.
func (s *Server) Status() Status {
	clients := len(s.clients.all())
	s.mu.RLock()
	defer s.mu.RUnlock()
	c, _ := s.app.Charter()
	return Status{Height: s.app.Height(), Step: s.app.Step(), CharterVersion: c.Version, Clients: clients}
}
