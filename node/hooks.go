package node

import (
	"context"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/duration"
	"github.com/clatter-go/clatter/internal/ingress/forwarded"
	"github.com/clatter-go/clatter/internal/lag"
	"github.com/clatter-go/clatter/internal/telemetry/hooks"
)

// observed is the cluster as sessions and primitives use it: it reports each call to the node's
// hooks and metrics.
type observed struct {
	*consensus.Client
	lag.Delays
	hooks    *hooks.Set
	forwards *forwarded.Table
	client   bool
}

// ClientOnly lets packages shard and service refuse what needs a member.
func (o *observed) ClientOnly() bool { return o.client }

// Forwarded serves [forwarded.TableOf].
func (o *observed) Forwarded() *forwarded.Table { return o.forwards }

// Hooks makes observed a [hooks.Source].
func (o *observed) Hooks() *hooks.Set { return o.hooks }

// DurationWarner makes observed a [duration.WarnerSource].
func (o *observed) DurationWarner() *duration.Warner { return &o.hooks.Warner }

func (o *observed) Do(ctx context.Context, cmd command.Cmd) (command.Result, error) {
	call := o.hooks.Call(ctx, hooks.Op(cmd.Op.Single()))
	res, err := o.Client.Do(ctx, cmd)
	call.End(err)
	return res, err
}

// Start reports the call from wait, because Start itself must not block in a hook.
func (o *observed) Start(cmd command.Cmd, linger bool) (wait func(context.Context) (command.Result, error)) {
	answer, op := o.Client.Start(cmd, linger), hooks.Op(cmd.Op)
	return func(ctx context.Context) (command.Result, error) {
		call := o.hooks.Call(ctx, op)
		res, err := answer(ctx)
		call.End(err)
		return res, err
	}
}

func (o *observed) Query(ctx context.Context, q *command.Query) (command.Result, error) {
	call := o.hooks.Call(ctx, hooks.Read)
	res, err := o.Client.Query(ctx, q)
	call.End(err)
	return res, err
}

func (o *observed) QueryStale(ctx context.Context, q *command.Query, s consensus.Staleness) (command.Result, error) {
	call := o.hooks.Call(ctx, hooks.StaleRead)
	res, err := o.Client.QueryStale(ctx, q, s)
	call.End(err)
	return res, err
}

// clusterVersion returns the version that this node knows of, or 0.
func (n *Node) clusterVersion() int { return n.engine.ClusterVersion() }
