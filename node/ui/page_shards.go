package ui

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue/shard"
)

func (d *dashboard) shardGroups(ctx context.Context, r request) (any, error) {
	names, err := shard.Groups(ctx, d.node)
	if err != nil {
		return nil, err
	}
	v := list[shard.Status]{Total: len(names)}
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, r.Get("prefix")) || name <= r.Get("after") })
	if len(names) > pageSize {
		names, v.Next = names[:pageSize], names[pageSize-1]
	}
	v.Rows, err = inspect.ShardGroups(ctx, d.node, names, nil)
	return v, err
}

func (d *dashboard) shardGroup(ctx context.Context, r request) (any, error) {
	page, err := inspect.Shards(ctx, d.node, r.Get("name"),
		inspect.ShardFilter{State: r.Get("state"), Prefix: r.Get("prefix"), After: r.Get("after")}, pageSize)
	for i := 0; i < len(page.Shards) && !r.readValues; i++ {
		page.Shards[i].Error = ""
	}
	return page, err
}

func (d *dashboard) changeShards(a arguments, done string, change func(*shard.Group) error) (string, error) {
	g, err := shard.Open(d.node, a.Name, shard.Config{})
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%s in shard group %s", done, a.Name), change(g)
}

func (d *dashboard) moveShard(ctx context.Context, a arguments) (string, error) {
	return d.changeShards(a, "Assigned "+a.ID+" to "+a.Node, func(g *shard.Group) error { return g.Move(ctx, a.ID, strings.TrimSpace(a.Node)) })
}

func (d *dashboard) pinShard(ctx context.Context, a arguments) (string, error) {
	return d.changeShards(a, "Pinned "+a.ID+" to "+a.Node, func(g *shard.Group) error { return g.Pin(ctx, a.ID, a.Node) })
}

func (d *dashboard) unpinShard(ctx context.Context, a arguments) (string, error) {
	return d.changeShards(a, "Unpinned "+a.ID, func(g *shard.Group) error { return g.Unpin(ctx, a.ID) })
}

func (d *dashboard) drainShards(ctx context.Context, a arguments) (string, error) {
	return d.changeShards(a, "Began to drain "+a.Node, func(g *shard.Group) error { return g.Drain(ctx, a.Node) })
}

func (d *dashboard) undrainShards(ctx context.Context, a arguments) (string, error) {
	return d.changeShards(a, "Undrained "+a.Node, func(g *shard.Group) error { return g.Undrain(ctx, a.Node) })
}
