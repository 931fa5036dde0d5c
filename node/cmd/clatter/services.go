package main

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/service"
)

func init() { register(servicesCommand) }

func servicesCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "services [NAME]", Short: "List the instances of all services, or of one, with their health",
		GroupID: groupData, Args: argCount(0, 1),
		RunE: a.online(func(ctx context.Context, n *node.Node, args []string) error {
			instances, err := serviceInstances(ctx, n, args)
			if err != nil {
				return err
			}
			if len(args) > 0 && len(instances) == 0 {
				return withExit(exitNotFound, fmt.Errorf("there is no service %s", display.Quote(args[0])))
			}
			t := newTable("SERVICE", "ADDRESS", "NODE", "ZONE", "WEIGHT", "TAGS", "HEALTH")
			t.empty = "No services."
			for _, in := range instances {
				health := cell{text: "healthy"}
				if !in.Healthy {
					health = cell{in.Reason, red}
				}
				t.add(in.Name, in.Addr, in.Node, in.Zone, in.Weight, in.Tags, health)
			}
			return a.print(instances, t)
		}),
	}
}

// serviceInstances returns the instances of the named services, or of all if there are no names.
func serviceInstances(ctx context.Context, n *node.Node, names []string) (all []service.Instance, err error) {
	catalog := service.Open(n, service.Config{Logger: slog.New(slog.DiscardHandler)})
	defer func() { _ = catalog.Close() }() // it has registered nothing
	if len(names) == 0 {
		if names, err = catalog.Names(ctx); err != nil {
			return nil, err
		}
	}
	all = []service.Instance{}
	for _, name := range names {
		instances, err := catalog.Lookup(ctx, name, service.Unhealthy())
		if err != nil {
			return nil, err
		}
		all = append(all, instances...)
	}
	return all, nil
}
