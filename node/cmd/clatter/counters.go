package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/telemetry/audit"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/inside"
	"github.com/clatter-go/clatter/node/internal/inspect"
)

func init() { register(countersCommand) }

func countersCommand(a *app) *cobra.Command {
	others := []*cobra.Command{
		{
			Use: "get NAME", Aliases: []string{"show"}, Short: "Print the value of a counter; one that was never used is 0",
			Args: argCount(1, 1), RunE: a.online(a.getCounter),
		},
		{
			Use: "add NAME AMOUNT", Short: "Add to a counter, and print its new value", Example: "  clatter counters add stock -- -5",
			Args: argCount(2, 2), RunE: a.online(a.addToCounter),
		},
		{
			Use: "set NAME VALUE", Short: "Replace the value of a counter",
			Args: argCount(2, 2), RunE: a.streaming(a.setCounter),
		},
		{
			Use: "delete NAME", Aliases: []string{"del", "rm"}, Short: "Set a counter to 0 and forget its name",
			Args: argCount(1, 1), RunE: a.streaming(a.deleteCounter),
		},
	}
	for _, cmd := range others {
		cmd.ValidArgsFunction = a.completeFirst(counterNames)
	}
	return listByDefault(
		&cobra.Command{Use: "counters", Aliases: []string{"counter"}, Short: "List, read and change counters"},
		countersListCommand(a), others...)
}

func counterNames(ctx context.Context, n *node.Node, _ []string, prefix string) (names []string) {
	rows, _, _ := inspect.New(n).Counters(ctx, prefix, "", maxCompletions)
	for _, c := range rows {
		names = append(names, c.Name)
	}
	return names
}

func countersListCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{Use: "list [PREFIX]", Aliases: []string{"ls"}, Short: "List the counters that are not 0 or have given IDs", Args: optionalFilter}
	most, after := pageFlag(cmd), cmd.Flags().String("after", "", "continue after this `name`")
	cmd.RunE = a.online(func(ctx context.Context, n *node.Node, args []string) error {
		rows, next, err := inspect.New(n).Counters(ctx, optionalArg(args), *after, *most)
		if err != nil {
			return prefixAdvice(err, "counters")
		}
		t := newTable("COUNTER", "VALUE")
		t.empty = "No counters."
		for _, c := range rows {
			t.add(c.Name, c.Value)
		}
		return a.printPage(map[string]any{"counters": rows, "next": next}, next, "--after", t)
	})
	return cmd
}

func (a *app) getCounter(ctx context.Context, n *node.Node, args []string) error {
	value, err := n.Counter(args[0]).Get(ctx)
	if err != nil {
		return err
	}
	return a.printLine(inspect.Counter{Name: args[0], Value: value}, "%d", value)
}

func (a *app) addToCounter(ctx context.Context, n *node.Node, args []string) error {
	value, err := inspect.ParseWhole("amount", args[1])
	if err == nil {
		value, err = n.Counter(args[0]).Add(ctx, value)
	}
	if err != nil {
		return err
	}
	inside.Audit(ctx, n, audit.ChangeCounter, args[0])
	return a.printLine(inspect.Counter{Name: args[0], Value: value}, "%d", value)
}

func (a *app) setCounter(ctx context.Context, n *node.Node, args []string) error {
	value, err := inspect.ParseWhole("value", args[1])
	if err == nil {
		err = a.confirm(ctx, "Set counter %s to %d", display.Quote(args[0]), value)
	}
	if err != nil {
		return err
	}
	ctx, cancel := a.bounded(ctx)
	defer cancel()
	old, err := inspect.SetCounter(ctx, n.Counter(args[0]), args[0], value)
	if err != nil {
		return err
	}
	inside.Audit(ctx, n, audit.ChangeCounter, args[0])
	return a.printLine(inspect.Counter{Name: args[0], Value: value}, "Set counter %s from %d to %d.", display.Quote(args[0]), old, value)
}

func (a *app) deleteCounter(ctx context.Context, n *node.Node, args []string) error {
	if err := a.confirm(ctx, "Delete counter %s", display.Quote(args[0])); err != nil {
		return err
	}
	ctx, cancel := a.bounded(ctx)
	defer cancel()
	c := n.Counter(args[0])
	old, err := c.Get(ctx)
	if err == nil {
		err = c.Delete(ctx)
	}
	if err != nil {
		return err
	}
	return a.printLine(inspect.Counter{Name: args[0], Value: old}, "Deleted counter %s, which was %d.", display.Quote(args[0]), old)
}
