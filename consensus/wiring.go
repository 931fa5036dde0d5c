package consensus

import (
	"context"
	"iter"
	"log/slog"

	"github.com/clatter-go/clatter/consensus/internal/bootstrap"
	"github.com/clatter-go/clatter/consensus/internal/client"
	"github.com/clatter-go/clatter/consensus/internal/engine"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/vfs"
)

// Embedding through these aliases promotes the methods and exports no field.
type (
	innerEngine = engine.Engine
	innerClient = client.Client
)

// Engine is a node's part in the consensus. From engine.Engine it also has Close, Resign,
// Strangers, BeginLeave and Departed.
type Engine struct {
	*innerEngine
	client Client
}

// Start opens the directory, and bootstraps or joins in the background.
func Start(ctx context.Context, cfg Config) (*Engine, error) {
	e, err := engine.Start(ctx, cfg.inner())
	if err != nil {
		return nil, public(err)
	}
	return &Engine{innerEngine: e, client: Client{innerClient: e.Client()}}, nil
}

// Client returns the node's client.
func (e *Engine) Client() *Client { return &e.client }

// Err returns why this node's replica has ended for good, or nil.
func (e *Engine) Err() error { return public(e.innerEngine.Err()) }

// Ready waits for a quorum, for catching up and for restored redundancy.
func (e *Engine) Ready(ctx context.Context) error { return public(e.innerEngine.Ready(ctx)) }

// Promote gives a standby a vote.
func (e *Engine) Promote(ctx context.Context, name string) error {
	return public(e.innerEngine.Promote(ctx, name))
}

// Demote gives the vote of a node to a standby.
func (e *Engine) Demote(ctx context.Context, name string) error {
	return public(e.innerEngine.Demote(ctx, name))
}

// Remove removes a stopped voter or standby.
func (e *Engine) Remove(ctx context.Context, name string) error {
	return public(e.innerEngine.Remove(ctx, name))
}

// Transfer makes a voter the leader.
func (e *Engine) Transfer(ctx context.Context, name string) error {
	return public(e.innerEngine.Transfer(ctx, name))
}

// Leave hands this node's vote and leadership to members that stay.
func (e *Engine) Leave(ctx context.Context) error { return public(e.innerEngine.Leave(ctx)) }

// Finalize raises the cluster version to this node's build level.
func (e *Engine) Finalize(ctx context.Context) error { return public(e.innerEngine.Finalize(ctx)) }

// Status is what a node knows about the leader, the voters and its replica.
type Status engine.Status

// Status returns this node's view without asking any other.
func (e *Engine) Status() Status {
	s := Status(e.innerEngine.Status())
	s.Err = public(s.Err)
	return s
}

// PeerGate verifies with Check that a peer belongs to this node's cluster.
type PeerGate = engine.PeerGate

// NewPeerGate returns a gate for the cluster of e.
func NewPeerGate(e *Engine) *PeerGate { return engine.NewPeerGate(e.innerEngine) }

// Client is what the primitives call the cluster with. From client.Client it also has Query,
// Route, Genesis, RequireVersion and Unserved.
type Client struct {
	_ [0]func() // not comparable
	*innerClient
}

// Do sends a command to the leader and returns its answer once it is applied.
func (c *Client) Do(ctx context.Context, cmd machine.Cmd) (machine.Result, error) {
	r, err := c.innerClient.Do(ctx, cmd)
	return r, public(err)
}

// Staleness has the MaxAge and AtLeast of a read. Zero is linearizable.
type Staleness protocol.Staleness

// AnyAge is the MaxAge of a read that may be arbitrarily old.
const AnyAge = outcome.AnyAge

// QueryStale reads a state that may be as old as s allows.
func (c *Client) QueryStale(ctx context.Context, q *machine.Query, s Staleness) (machine.Result, error) {
	r, err := c.innerClient.QueryStale(ctx, q, protocol.Staleness(s))
	return r, public(err)
}

// Update is an Event of a watch or, with Synced, a progress mark at Rev.
type Update protocol.Update

// Watch yields the events after revision from without a gap; 0 means now.
func (c *Client) Watch(ctx context.Context, topic machine.Topic, name string, from machine.Rev) iter.Seq2[Update, error] {
	return func(yield func(Update, error) bool) {
		c.innerClient.Watch(ctx, topic, name, from)(func(u protocol.Update, err error) bool {
			return yield(Update(u), public(err))
		})
	}
}

// EventResync tells the receiver of Client.Route that events may be lost.
const EventResync = protocol.EventResync

// Copy is the encoded State after the log entry at Index, with its Rev.
type Copy protocol.Copy

// Copy returns a linearizable copy of the whole state.
func (c *Client) Copy(ctx context.Context) (*Copy, error) {
	got, err := c.innerClient.Copy(ctx)
	return (*Copy)(got), err
}

// Salvaged is the state that the log of one voter leads to.
type Salvaged struct {
	Copy
	Term    uint64 // of the entry at Index
	Cluster string // its name
}

// Salvage replays the whole log of a stopped node, committed or not.
func Salvage(ctx context.Context, fsys vfs.FS, dir string, log *slog.Logger) (*Salvaged, error) {
	s, err := voter.Salvage(ctx, fsys, dir, log)
	if err != nil {
		return nil, public(err)
	}
	return &Salvaged{Copy: Copy(s.Copy), Term: s.Term, Cluster: s.Cluster}, nil
}

// StoredCluster returns the Announcement.Cluster of a directory, or 0.
func StoredCluster(fsys vfs.FS, dir string) (uint64, error) {
	tag, err := bootstrap.StoredCluster(fsys, dir)
	return tag, public(err)
}
