package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/replica"
)

func runCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "run", Short: "Run a replica until it is interrupted", Args: operands()}
	charterFile := requiredFlag(cmd, "charter", "the charter `file`")
	keyFile := requiredFlag(cmd, "key", "the replica's private key `file`")
	dir := requiredFlag(cmd, "dir", "the data `directory`")
	isNew := cmd.Flags().Bool("new", false, "create the replica in a missing or empty directory; only for a key's first start")
	listen := cmd.Flags().String("listen", "", "where to listen for clients, if not on the charter's `address`")
	peerListen := cmd.Flags().String("peer-listen", "", "where to listen for replicas, if not on the charter's `address`")
	timeout := cmd.Flags().Duration("timeout", 200*time.Millisecond, "how long to wait for a proposal; several round trips")
	verbose := cmd.Flags().BoolP("verbose", "v", false, "also log debug messages")
	cmd.RunE = action(func(cmd *cobra.Command, _ []string) (err error) {
		level := slog.LevelInfo
		if *verbose {
			level = slog.LevelDebug
		}
		cfg := replica.Config{Dir: *dir, New: *isNew, Timeout: *timeout, Logger: slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), &slog.HandlerOptions{Level: level}))}
		if cfg.Charter, err = bft.ReadCharter(*charterFile); err != nil {
			return err
		}
		if cfg.Key, err = bft.ReadKey(*keyFile); err != nil {
			return err
		}
		if *listen != "" {
			if cfg.Listener, err = net.Listen("tcp", *listen); err != nil {
				return fmt.Errorf("--listen: %w", err)
			}
			defer func() { _ = cfg.Listener.Close() }()
		}
		if *peerListen != "" {
			if cfg.PeerListener, err = net.Listen("tcp", *peerListen); err != nil {
				return fmt.Errorf("--peer-listen: %w", err)
			}
		}
		r, err := replica.Start(cmd.Context(), cfg)
		if err != nil {
			return err
		}
		report(cmd.Context(), r, cfg.Logger)
		return errors.Join(r.Close(), r.Status().Err)
	})
	return cmd
}

// report logs the status when it changes, and every minute, until the replica is to stop.
func report(ctx context.Context, r *replica.Replica, log *slog.Logger) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var last replica.Status
	var logged time.Time
	for {
		s := r.Status()
		const far = 10 // blocks; a smaller lag is normal under load
		if time.Since(logged) >= time.Minute || !slices.Equal(s.Peers, last.Peers) || s.Joining != last.Joining ||
			s.Charter.Version != last.Charter.Version || (s.Behind > far) != (last.Behind > far) || len(s.Liars) != len(last.Liars) {
			var liars []string
			for _, p := range s.Liars {
				liars = append(liars, p.Name)
			}
			log.Info("status", "replica", s.Name, "charter_version", s.Charter.Version, "joining", s.Joining, "height", s.Height, "behind", s.Behind,
				"peers", strings.Join(s.Peers, ","), "clients", s.Clients, "view_changes", s.ViewChanges, "liars", strings.Join(liars, ","))
			last, logged = s, time.Now()
		}
		select {
		case <-ctx.Done():
			return
		case <-r.Done():
			return
		case <-tick.C:
		}
	}
}
