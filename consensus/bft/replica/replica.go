package replica

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/datadir"
	"github.com/clatter-go/clatter/consensus/bft/replica/internal/engine"
)

// Errors of [Start]. An invalid charter or key is bft.ErrCharter or bft.ErrKey.
var (
	// ErrNotReplica means that the charter has no replica with the key, or that an amendment removed it.
	ErrNotReplica = engine.ErrNotReplica
	// ErrNoReplica means that the directory is missing or empty and [Config.New] is not set.
	ErrNoReplica = datadir.ErrNoReplica
	// ErrNotNew means that [Config.New] is set for a replica that has already taken part.
	ErrNotNew = datadir.ErrNotNew
	// ErrInUse means that another replica runs in the directory.
	ErrInUse = datadir.ErrInUse
	// ErrNewerFormat means that a newer build wrote the directory.
	ErrNewerFormat = datadir.ErrNewerFormat
	// ErrWrongDir means that the directory is of another cluster, charter, key or program.
	ErrWrongDir = datadir.ErrWrongDir
	// ErrCorrupt means that a file that the replica cannot do without is corrupt.
	ErrCorrupt = datadir.ErrCorrupt
	// ErrSigningRecord means that the replica no longer knows what it has signed.
	// Check first that Dir is the directory with which the key last ran. If it is,
	// the replica must be replaced by one with a new key. It can also appear in [Status.Err].
	ErrSigningRecord = datadir.ErrSigningRecord
)

// ErrCharterDiffers appears in [Status.Err] of a new replica if more than f others
// have a different version 1 of the charter. Start it again with the agreed one.
var ErrCharterDiffers = engine.ErrCharterDiffers

// ErrNewerRules means that the cluster has changed to rules that this build lacks. Start a newer
// build on the same directory. It is an error of [Start], or appears in [Status.Err].
var ErrNewerRules = engine.ErrNewerRules

// ErrProof is the error of [VerifyProof].
var ErrProof = engine.ErrProof

// Config describes a replica. Charter, Key and Dir are required.
type Config struct {
	// Charter is the cluster's charter. With version 1, a new replica takes part once
	// a quorum has the same charter; with a later version it fetches the state from
	// the others. Until then it can be restarted with a corrected charter. After that,
	// only an amendment changes the charter in force. A higher version here serves
	// only to reach the other replicas and to fetch their state.
	Charter bft.Charter
	// Key is the private key of one of the charter's replicas.
	Key ed25519.PrivateKey
	// Dir is the data directory. Never restore it from a backup.
	Dir string
	// New creates the replica in a missing or empty Dir. Set it only for a key's first
	// start, on an operator's request. Never derive it from whether Dir exists: a
	// mistyped path would then start a replica that has forgotten its votes.
	New bool
	// Import, together with New, begins a new cluster with the data that [Export] returned. All its
	// replicas need the same bytes, and a version 1 charter with a name that was never used. Tokens
	// go on above those of the old cluster. Begin only one cluster with each export.
	Import []byte

	// Listener and PeerListener accept TCP connections from clients and from
	// replicas. By default the replica listens on its addresses in the charter.
	// The replica closes them, also if Start fails.
	Listener, PeerListener net.Listener
	// Timeout is how long the replica waits for a proposal before it votes for the
	// next proposer. It should be several round trips. The default is 200 ms. While
	// blocks are slow to commit, the replica waits up to 25 times as long.
	Timeout time.Duration
	// FinalizeAfter is how long all replicas must have been connected with this build's rules
	// before this one consents to them. The consents of a quorum raise the cluster's rules, and
	// older builds can then no longer run. The default is 10 minutes, and the replicas of a new
	// cluster consent at once. With a negative value, the replica never consents.
	FinalizeAfter time.Duration
	// Logger is slog.Default() if nil.
	Logger *slog.Logger
}

// Replica is a running replica. Its methods are safe for concurrent use.
type Replica struct{ engine *engine.Engine }

// Start opens the data directory, replays its blocks and starts to listen. It
// does not wait for other replicas. ctx limits only the start.
func Start(ctx context.Context, cfg Config) (*Replica, error) {
	e, err := engine.Start(ctx, engine.Config{
		Charter: cfg.Charter, Key: cfg.Key, Dir: cfg.Dir, New: cfg.New, Import: cfg.Import,
		Listener: cfg.Listener, PeerListener: cfg.PeerListener, Timeout: cfg.Timeout, FinalizeAfter: cfg.FinalizeAfter, Log: cfg.Logger,
	})
	if err != nil {
		return nil, fmt.Errorf("start replica: %w", err)
	}
	return &Replica{e}, nil
}

// Status is what a replica knows at one moment. Counts begin at [Start].
type Status struct {
	Name    string
	Charter bft.Charter // in force at Height

	Height     uint64 // of the last applied block
	Checkpoint uint64 // the height of the last checkpoint
	Behind     uint64 // how many more blocks at least f+1 connected replicas claim to have
	Joining    bool   // the replica is new and waits for its first checkpoint

	ViewChanges uint64 // rounds that ended without a block
	Transfers   uint64 // checkpoints fetched from other replicas

	Peers   []string // the connected replicas, sorted
	Clients int      // the number of connected clients
	Liars   []Proof  // one for each replica of Charter that is known to have voted twice

	Err error // why the replica stopped by itself, or nil

	Rules      uint64   // the version of the replicated rules in force
	BuildRules uint64   // the newest rules that this build has
	Diverged   []string // the connected replicas that claim another state at a checkpoint

	Round     int       // rounds that have failed since the last block
	Pending   int       // batches of requests that wait for a block
	LastBlock time.Time // when the last block was applied; zero if none was since Start
	Stalled   bool      // a block has been needed for more than 25 times [Config.Timeout]
	Problem   string    // why the replica cannot serve requests, or empty
}

// Proof shows that a replica signed two different votes in one step.
type Proof struct {
	Name   string
	Key    ed25519.PublicKey
	Height uint64
	Round  int
	Votes  []byte // both votes, for [VerifyProof]
}

// VerifyProof checks [Proof.Votes] against a charter, without I/O.
func VerifyProof(c bft.Charter, votes []byte) (Proof, error) {
	p, err := engine.VerifyProof(c, votes)
	return Proof(p), err
}

// Status returns the replica's status. It also works after Close.
func (r *Replica) Status() Status {
	s := r.engine.Status()
	status := Status{
		Name: s.Name, Charter: s.Charter, Height: s.Height, Checkpoint: s.Checkpoint, Behind: s.Behind, Joining: s.Joining,
		ViewChanges: s.ViewChanges, Transfers: s.Transfers, Peers: s.Peers, Clients: s.Clients, Err: s.Err,
		Rules: s.Rules, BuildRules: s.BuildRules, Diverged: s.Diverged,
		Round: s.Round, Pending: s.Pending, LastBlock: s.LastBlock, Stalled: s.Stalled, Problem: s.Problem,
	}
	for _, p := range s.Liars {
		status.Liars = append(status.Liars, Proof(p))
	}
	return status
}

// Done is closed when Close is called or the replica stops by itself, for
// example on a disk error. [Status.Err] then has the cause.
func (r *Replica) Done() <-chan struct{} { return r.engine.Stopped() }

// Close stops the replica and releases its directory and addresses. It is idempotent.
func (r *Replica) Close() error { return r.engine.Close() }
