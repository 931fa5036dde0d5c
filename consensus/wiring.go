package consensus

import (
	"context"
	"log/slog"

	"github.com/clatter-go/clatter/consensus/engine"
	"github.com/clatter-go/clatter/consensus/internal/bootstrap"
	"github.com/clatter-go/clatter/consensus/internal/client"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	internal "github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/vfs"
)

// An alias publishes every exported field and method of its type. internal/test/tidy lists them.

// Engine and Client embed a pointer, because the released types have methods on their values too.
// Embedding through these aliases promotes the methods and exports no field.
type (
	innerEngine = engine.Engine
	innerClient = client.Client
)

// Engine is a node's part in the consensus. From engine.Engine it has the methods for readiness,
// status, leaving and operators' requests.
//
// Deprecated: This is internal wiring. Use node.Start with a node.Config.
type Engine struct {
	*innerEngine
	client Client
}

// Start opens the directory, and bootstraps or joins in the background.
//
// Deprecated: This is internal wiring. Use node.Start with a node.Config.
func Start(ctx context.Context, cfg Config) (*Engine, error) {
	e, err := engine.Start(ctx, cfg)
	if err != nil {
		return nil, err
	}
	return &Engine{innerEngine: e, client: Client{innerClient: e.Client()}}, nil
}

// Client returns the node's client.
//
// Deprecated: This is internal wiring. Use the primitives that node.Node returns, such as Mutex and KV.
func (e *Engine) Client() *Client { return &e.client }

// Status is what a node knows about the leader, the voters and its replica.
//
// Deprecated: This is internal wiring. Use node.Node.Status.
type Status = engine.Status

// PeerGate verifies with Check that a peer belongs to this node's cluster.
//
// Deprecated: This is internal wiring. Use node.Start, which keeps the nodes of other clusters out.
type PeerGate = engine.PeerGate

// NewPeerGate returns a gate for the cluster of e.
//
// Deprecated: This is internal wiring. Use node.Start, which keeps the nodes of other clusters out.
func NewPeerGate(e *Engine) *PeerGate { return engine.NewPeerGate(e.innerEngine) }

// Client is what the primitives call the cluster with. From client.Client it has the methods for
// commands, reads and watches.
//
// Deprecated: This is internal wiring. Use the primitives that node.Node returns, such as Mutex and KV.
type Client struct {
	_ [0]func() // not comparable
	*innerClient
}

// Staleness has the MaxAge and AtLeast of a read. Zero is linearizable.
//
// Deprecated: This is internal wiring. Use the options kv.Stale and kv.AtLeast.
type Staleness = protocol.Staleness

// AnyAge is the MaxAge of a read that may be arbitrarily old.
const AnyAge = internal.AnyAge

// Update is an Event of a watch or, with Synced, a progress mark at Rev.
//
// Deprecated: This is internal wiring. Use a watch of a primitive, such as kv.KV.Watch.
type Update = protocol.Update

// EventResync tells the receiver of Client.Route that events may be lost.
//
// Deprecated: This is internal wiring. Use a watch of a primitive, such as kv.KV.Watch.
const EventResync = protocol.EventResync

// Copy is the encoded State after the log entry at Index, with its Rev.
//
// Deprecated: This is internal wiring. Use node.Admin.Snapshot.
type Copy = protocol.Copy

// Salvaged is the Copy that the log of one voter leads to, with its Term and the Cluster's name.
//
// Deprecated: This is internal wiring. Use node.Recover.
type Salvaged = voter.Salvaged

// Salvage replays the whole log of a stopped node, committed or not, up to an entry that makes the
// state machine panic.
//
// Deprecated: This is internal wiring. Use node.Recover.
func Salvage(ctx context.Context, fsys vfs.FS, dir string, log *slog.Logger) (*Salvaged, error) {
	return voter.Salvage(ctx, fsys, dir, log)
}

// StoredCluster returns the Announcement.Cluster of a directory, or 0.
//
// Deprecated: This is internal wiring. Use node.Start, which keeps the nodes of other clusters out.
func StoredCluster(fsys vfs.FS, dir string) (uint64, error) {
	return bootstrap.StoredCluster(fsys, dir)
}
