package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/telemetry/audit"
	"github.com/clatter-go/clatter/node/internal/inside"
	"github.com/clatter-go/clatter/node/internal/inspect"
)

func init() { register(groupsCommand) }

func groupsCommand(a *app) *cobra.Command {
	return listByDefault(&cobra.Command{Use: "groups", Aliases: []string{"group"}, Short: "List and close groups of tasks"},
		groupsListCommand(a), groupsCloseCommand(a))
}

func groupsListCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "list [PREFIX]", Aliases: []string{"ls"}, Short: "List the unfinished groups of the queues with a prefix",
		Long: "List the unfinished groups of the queues with a prefix. " +
			"A group has the queue and ID of its\nfinal task, which 'clatter tasks' shows and cancels.",
		Args: optionalFilter, ValidArgsFunction: a.completeFirst(queueNames),
		RunE: a.online(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
			queues, err := in.Queues(ctx, optionalArg(args))
			if err != nil {
				return err
			}
			all := []inspect.Task{}
			for _, q := range queues {
				groups, err := in.Groups(ctx, q.Name, q.Groups)
				if err != nil {
					return err
				}
				all = append(all, groups...)
				if q.Groups > inspect.MaxPage {
					a.note("Queue %s has %d groups; only the oldest are listed.", display.Quote(q.Name), q.Groups)
				}
			}
			return a.print(all, groupsTable(all))
		})),
	}
}

func groupsTable(all []inspect.Task) *table {
	t := newTable("QUEUE", "ID", "STATE", "TOTAL", "PENDING", "SUCCEEDED", "DEAD", "CANCELLED", "IDLE", "KEY")
	t.empty = "No unfinished groups."
	for _, g := range all {
		m, state := g.Members, "open"
		if m.Closed {
			state = "closed"
		}
		t.add(g.Queue, g.ID, state, m.Total, m.Pending, m.Succeeded, m.Dead, m.Cancelled, ageOf(m.Active), g.UniqueKey)
	}
	return t
}

func groupsCloseCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "close QUEUE ID", Short: "Let the final task of a group run when its members have ended",
		Args: argCount(2, 2), ValidArgsFunction: a.completeTask("waiting"),
		RunE: a.streaming(a.onQueue(func(ctx context.Context, in *inspect.Inspector, args []string) error {
			queue, id := args[0], args[1]
			if err := a.confirm(ctx, "Close group %s of %s, so that its final task can run", display.Name(id), display.Quote(queue)); err != nil {
				return err
			}
			ctx, cancel := a.bounded(ctx)
			defer cancel()
			if err := in.CloseGroup(ctx, queue, id); err != nil {
				return err
			}
			inside.Audit(ctx, a.node, audit.CloseGroup, queue+"/"+id)
			return a.printLine(taskRef{queue, id}, "Closed group %s.", id)
		})),
	}
}
