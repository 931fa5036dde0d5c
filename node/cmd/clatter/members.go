package main

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node"
)

func init() { register(membersCommand) }

func membersCommand(a *app) *cobra.Command {
	return withList(&cobra.Command{
		Use:   "members",
		Short: "List the nodes with their states and roles",
		Long: `List the nodes with their states and roles. It needs no quorum.

The list is the view of the node at --addr. A failed node is listed for 24 hours.`,
		GroupID: groupInspect,
		Args:    cobra.NoArgs,
		RunE: a.observing(func(ctx context.Context, n *node.Node, _ []string) error {
			raft, err := a.doctor(n).RaftStatus(ctx)
			if err != nil {
				return err
			}
			members := a.doctor(n).Members(raft)
			t := newTable("NAME", "STATE", "FOR", "ROLE", "ADDRESS", "ZONE", "BUILD", "LABELS")
			for _, m := range members {
				var labels []string
				for _, key := range slices.Sorted(maps.Keys(m.Labels)) {
					labels = append(labels, key+"="+m.Labels[key])
				}
				t.add(m.Name, memberState(m.State), elapsedSince(m.Since), m.Role, m.Addr, m.Zone, unlessZero(m.BuildLevel), labels)
			}
			return a.print(members, t)
		}),
	}, "List the nodes")
}

func memberState(s membership.State) cell {
	return cell{s.String(), map[membership.State]color{membership.StateAlive: green, membership.StateLeaving: yellow, membership.StateFailed: red}[s]}
}

// elapsedSince formats the time since t in whole seconds. t may be by a clock that is ahead.
func elapsedSince(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return shortDuration(max(time.Since(t), 0).Truncate(time.Second))
}
