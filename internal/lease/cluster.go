package lease

import (
	"context"
	"iter"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/flow"
)

// Cluster is the client of a cluster: the node's own, another site's, or a Byzantine one.
type Cluster interface {
	// Do returns the answer to a command. If by is not nil, it signs the command when that is sent.
	Do(ctx context.Context, cmd command.Cmd, by flow.Signer) (command.Result, error)
	// Start is Do in two steps, for a command that is signed. wait must be called once.
	Start(cmd command.Cmd, linger bool) (wait func(context.Context) (command.Result, error))
	Query(ctx context.Context, q *command.Query) (command.Result, error)
	QueryStale(ctx context.Context, q *command.Query, s command.Staleness) (command.Result, error)
	Watch(ctx context.Context, topic command.Topic, name string, from command.Rev) iter.Seq2[command.Update, error]
	Route(id command.SessionID, fn func(command.Event)) (stop func())
	// RequireVersion returns a *consensus.VersionError until the cluster has reached a version.
	RequireVersion(ctx context.Context, need int) error
	Genesis() uint64
	Unserved(ctx context.Context) error
}

// Local is the hidden part of a node.Node. An interface that only a node may implement embeds hidden.Owner[Local].
type Local struct {
	Host any // opaque; see inside.Host
}
