package main

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/node"
)

// action is the body of a command that needs the cluster.
type action func(ctx context.Context, n *node.Node, args []string) error

// online returns a RunE that connects and then calls do. Its context ends after --timeout.
func (a *app) online(do action) func(*cobra.Command, []string) error {
	return a.streaming(func(ctx context.Context, n *node.Node, args []string) error {
		ctx, cancel := a.bounded(ctx)
		defer cancel()
		return do(ctx, n, args)
	})
}

// streaming is online for commands that watch, wait or ask: only a signal ends the context.
func (a *app) streaming(do action) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		n, err := a.connect(cmd.Context())
		if err != nil {
			return err
		}
		return do(cmd.Context(), n, args)
	}
}

// bounded returns a context that ends after --timeout.
func (a *app) bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, a.timeout, fmt.Errorf("--timeout of %v passed", a.timeout))
}

// connect returns this run's node once it reaches a quorum. The node leaves when the command ends.
func (a *app) connect(ctx context.Context) (*node.Node, error) {
	ctx, cancel := a.bounded(ctx)
	defer cancel()
	n, err := a.join(ctx)
	if err != nil {
		return nil, err
	}
	return n, n.Ready(ctx)
}

// join is connect without the wait for a quorum.
func (a *app) join(ctx context.Context) (*node.Node, error) {
	if a.node != nil {
		return a.node, nil
	}
	if len(a.conn.addrs) == 0 {
		return nil, usageErrorf("no address: give --addr host:port of any node, or set CLATTER_ADDR")
	}
	cfg, err := a.conn.config()
	if err != nil {
		return nil, err
	}
	cfg.Join, cfg.NonVoter, cfg.Logger = a.conn.addrs, true, slog.New(slog.DiscardHandler)
	if a.verbose {
		cfg.Logger = slog.New(slog.NewTextHandler(a.stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	a.node, err = node.Start(ctx, cfg)
	return a.node, err
}

// disconnect releases what the command's node holds, and leaves the cluster.
func (a *app) disconnect() {
	if a.node == nil {
		return
	}
	ctx, cancel := a.bounded(context.Background())
	defer cancel()
	if err := a.node.Leave(ctx); err != nil {
		a.warn("%v", err)
	}
}
