package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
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
	httpAddr := cmd.Flags().String("http", "", "`host:port` for /livez, /readyz and /metrics, without authentication")
	importFile := cmd.Flags().String("import", "", "with --new: begin a new cluster with the data of this export `file`")
	finalizeAfter := cmd.Flags().String("finalize-after", "10m", "`wait` after all replicas are upgraded before consenting to newer rules, or \"manual\"")
	verbose := cmd.Flags().BoolP("verbose", "v", false, "also log debug messages")

	cmd.RunE = action(func(cmd *cobra.Command, _ []string) (err error) {
		level := slog.LevelInfo
		if *verbose {
			level = slog.LevelDebug
		}
		cfg := replica.Config{
			Dir:     *dir,
			New:     *isNew,
			Timeout: *timeout,
			Logger:  slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), &slog.HandlerOptions{Level: level})),
		}

		if cfg.Charter, err = bft.ReadCharter(*charterFile); err != nil {
			return err
		}
		if cfg.Key, err = bft.ReadKey(*keyFile); err != nil {
			return err
		}
		if cfg.FinalizeAfter, err = parseFinalizeAfter(*finalizeAfter); err != nil {
			return err
		}
		if cmd.Flags().Changed("import") {
			if cfg.Import, err = os.ReadFile(*importFile); err != nil {
				return fmt.Errorf("--import: %w", err)
			}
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

		return runReplica(cmd.Context(), cfg, *httpAddr)
	})

	return cmd
}

func parseFinalizeAfter(text string) (time.Duration, error) {
	if strings.EqualFold(text, "manual") {
		return -1, nil
	}
	wait, err := time.ParseDuration(text)
	if err != nil || wait < 0 {
		return 0, fmt.Errorf(`--finalize-after is %q; give a duration such as 10m, or "manual"`, text)
	}
	return max(wait, time.Millisecond), nil
}

func runReplica(ctx context.Context, cfg replica.Config, httpAddr string) (err error) {
	var probes net.Listener
	if httpAddr != "" {
		if probes, err = net.Listen("tcp", httpAddr); err != nil {
			return fmt.Errorf("--http: %w", err)
		}
		defer func() { _ = probes.Close() }()
	}
	r, err := replica.Start(ctx, cfg)
	if err != nil {
		return err
	}
	if probes != nil {
		server := &http.Server{Handler: r.Handler(), ReadTimeout: 10 * time.Second, WriteTimeout: 10 * time.Second}
		var wg sync.WaitGroup
		wg.Go(func() { _ = server.Serve(probes) }) // it ends with Close
		defer wg.Wait()
		defer func() { _ = server.Close() }()
		cfg.Logger.Info("serving probes and metrics", "addr", probes.Addr())
	}
	report(ctx, r, cfg.Logger)
	return errors.Join(r.Close(), r.Status().Err)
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
		if time.Since(logged) >= time.Minute || !slices.Equal(s.Peers, last.Peers) || s.Joining != last.Joining || s.Stalled != last.Stalled ||
			s.Charter.Version != last.Charter.Version || (s.Behind > far) != (last.Behind > far) || len(s.Liars) != len(last.Liars) {
			var liars []string
			for _, p := range s.Liars {
				liars = append(liars, p.Name)
			}
			log.Info("status", "replica", s.Name, "charter_version", s.Charter.Version, "joining", s.Joining, "height", s.Height, "behind", s.Behind,
				"peers", strings.Join(s.Peers, ","), "clients", s.Clients, "view_changes", s.ViewChanges, "liars", strings.Join(liars, ","),
				"stalled", s.Stalled, "round", s.Round, "pending", s.Pending, "rules", s.Rules)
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
