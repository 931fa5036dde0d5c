package main

import (
	"context"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/node"
)

func init() { register(agentCommand) }

func agentCommand(a *app) *cobra.Command {
	var own node.Config
	cmd := &cobra.Command{
		Use: "agent", Short: "Run a standalone node", GroupID: groupRun, Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := a.conn.config()
			if err != nil {
				return err
			}
			cfg.Name, cfg.Dir, cfg.Listen, cfg.Join, cfg.Expect = own.Name, own.Dir, own.Listen, own.Join, own.Expect
			cfg.Logger = slog.New(slog.NewTextHandler(a.stderr, nil))
			n, err := node.Start(cmd.Context(), cfg)
			if err != nil {
				return err
			}
			if err := a.printLine(map[string]string{"name": n.Name(), "addr": n.Addr()}, "node %s listens on %s", n.Name(), n.Addr()); err != nil {
				a.warn("%v", err)
			}
			<-cmd.Context().Done()
			ctx, cancel := a.bounded(context.Background())
			defer cancel()
			return n.Leave(ctx)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&own.Name, "name", "", "unique name of the node")
	flags.StringVar(&own.Dir, "dir", "", "data directory")
	flags.StringVar(&own.Listen, "listen", "127.0.0.1:7946", "UDP address")
	flags.StringArrayVar(&own.Join, "join", nil, "seeds")
	flags.IntVar(&own.Expect, "expect", 0, "nodes that bootstrap the cluster")
	return cmd
}
