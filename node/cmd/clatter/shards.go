package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue/shard"
)

func init() { register(shardsCommand) }

// shardsChange changes a group. args are those after the group's name.
type shardsChange func(ctx context.Context, g *shard.Group, args []string) error

func shardsCommand(a *app) *cobra.Command {
	return listByDefault(&cobra.Command{Use: "shards", Aliases: []string{"shard"}, Short: "List, move and pin shards, and drain nodes"},
		shardsListCommand(a), shardsShowCommand(a),
		a.changeShards("move GROUP SHARD NODE", "Move a shard to a node", "",
			func(ctx context.Context, g *shard.Group, args []string) error { return g.Move(ctx, args[0], args[1]) }),
		a.changeShards("pin GROUP SHARD NODE", "Keep a shard on a node", "",
			func(ctx context.Context, g *shard.Group, args []string) error { return g.Pin(ctx, args[0], args[1]) }),
		a.changeShards("unpin GROUP SHARD", "Let a shard move again", "",
			func(ctx context.Context, g *shard.Group, args []string) error { return g.Unpin(ctx, args[0]) }),
		a.changeShards("drain GROUP NODE", "Move a node's shards away, and give it no more", "",
			func(ctx context.Context, g *shard.Group, args []string) error { return g.Drain(ctx, args[0]) }),
		a.changeShards("undrain GROUP NODE", "Let a node have shards again", "",
			func(ctx context.Context, g *shard.Group, args []string) error { return g.Undrain(ctx, args[0]) }),
		a.changeShards("resize GROUP COUNT", "Change the number of shards",
			"Restart all shards of %s, and refuse nodes that start with the old count", resizeShards),
		a.changeShards("delete GROUP", "Delete a group that no node runs", "Delete shard group %s and its checkpoints", deleteShards))
}

func resizeShards(ctx context.Context, g *shard.Group, args []string) error {
	count, err := inspect.ParseWhole("count", args[0])
	if err != nil {
		return err
	}
	if count < 1 || count > shard.MaxShards {
		return usageErrorf("the count must be from 1 to %d", shard.MaxShards)
	}
	return g.Resize(ctx, int(count))
}

func deleteShards(ctx context.Context, g *shard.Group, _ []string) error {
	if _, err := g.Status(ctx); errors.Is(err, shard.ErrNotFound) {
		return err
	}
	return g.Delete(ctx)
}

// changeShards returns a command with the arguments that use names. It first asks the question, if there is one.
func (a *app) changeShards(use, short, question string, change shardsChange) *cobra.Command {
	words := strings.Fields(use)
	return &cobra.Command{
		Use: use, Short: short, Args: argCount(len(words)-1, len(words)-1), ValidArgsFunction: a.completeFirst(shardGroupNames),
		RunE: a.streaming(func(ctx context.Context, n *node.Node, args []string) error {
			g, err := shard.Open(n, args[0], shard.Config{})
			if err == nil && question != "" {
				err = a.confirm(ctx, question, display.Quote(args[0]))
			}
			if err != nil {
				return err
			}
			ctx, cancel := a.bounded(ctx)
			defer cancel()
			if err := change(ctx, g, args[1:]); err != nil {
				return shardsError(err)
			}
			result := map[string]string{"action": words[0]}
			for i, arg := range args {
				result[strings.ToLower(words[i+1])] = arg
			}
			return a.printLine(result, "Accepted: %s %s. 'clatter shards' shows the result.", words[0], strings.Join(args, " "))
		}),
	}
}

func shardsError(err error) error {
	switch {
	case errors.Is(err, shard.ErrNotFound):
		return withExit(exitNotFound, err)
	case errors.Is(err, shard.ErrInUse):
		return withExit(exitConflict, err)
	}
	return err
}

func shardGroupNames(ctx context.Context, n *node.Node, _ []string, prefix string) []string {
	names, _ := shard.Groups(ctx, n)
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) })
}

func shardGroupsTable(groups ...shard.Status) *table {
	t := newTable("GROUP", "SHARDS", "NODES", "RUNNING", "STARTING", "MOVING", "WAITING", "FAILING", "STUCK")
	t.empty = "No shard groups."
	for _, g := range groups {
		s := g.States
		t.add(g.Name, g.Count, len(g.Nodes), s[shard.Running], s[shard.Starting], s[shard.Moving], s[shard.Waiting], s[shard.Failing], s[shard.Stuck])
	}
	return t
}

func shardsListCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List the shard groups", Args: argCount(0, 0),
		RunE: a.online(func(ctx context.Context, n *node.Node, _ []string) error {
			names, err := shard.Groups(ctx, n)
			if errors.Is(err, consensus.ErrDenied) {
				return fmt.Errorf("%w; 'clatter shards show GROUP' needs permission for that group only", err)
			} else if err != nil {
				return err
			}
			groups, err := inspect.ShardGroups(ctx, n, names, nil)
			return errors.Join(a.print(groups, shardGroupsTable(groups...)), err)
		}),
	}
}

func shardsShowCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use: "show GROUP", Short: "Show the nodes and shards of a group",
		Args: argCount(1, 1), ValidArgsFunction: a.completeFirst(shardGroupNames),
	}
	var filter inspect.ShardFilter
	most := pageFlag(cmd)
	cmd.Flags().StringVar(&filter.State, "state", "", "only shards in this `state`")
	cmd.Flags().StringVar(&filter.Node, "node", "", "only shards that this `node` has or is about to get")
	cmd.Flags().StringVar(&filter.After, "after", "", "continue after this `shard`")
	cmd.RunE = a.online(func(ctx context.Context, n *node.Node, args []string) error {
		if err := rejectEmpty(cmd.Flags(), "state", "node"); err != nil {
			return err
		}
		page, err := inspect.Shards(ctx, n, args[0], filter, *most)
		if err != nil {
			return shardsError(err)
		}
		nodes := newTable("NODE", "STATE", "SHARDS", "WEIGHT", "ADDRESS")
		nodes.empty = "No node runs the group."
		for _, m := range page.Nodes {
			nodes.add(m.Name, m.State, m.Shards, m.Weight, m.Addr)
		}
		shards := newTable("SHARD", "STATE", "OWNER", "FOR", "TOKEN", "ASSIGNED", "PIN", "ERROR")
		shards.empty = "No such shards."
		for _, s := range page.Shards {
			shards.add(s.Name, string(s.State), s.Owner, ageOf(s.Since), tokenText(s.Token), s.Assigned, s.Pin, s.Error)
		}
		return a.printPage(page, page.Next, "--after", shardGroupsTable(page.Status), nodes, shards)
	})
	return cmd
}
