package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/cmd/clatter/internal/agent"
	"github.com/clatter-go/clatter/node/ui"
)

func init() { register(uiCommand) }

func uiCommand(a *app) *cobra.Command {
	var listen string
	var showValues, allowActions bool
	cmd := &cobra.Command{
		Use:   "ui",
		Short: "Serve the dashboard on loopback",
		Long: `Serve the dashboard on loopback until interrupted. It needs no quorum.

It is read-only and hides values and payloads, unless flags say otherwise. A visitor
needs the printed link, which has a random key that is valid until the command ends.`,
		GroupID: groupInspect,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			addr, err := loopbackAddr(listen)
			if err != nil {
				return usageErrorf("--listen %s: %w", display.Quote(listen), err)
			}
			listener, err := net.Listen("tcp", addr.String())
			if err != nil {
				return fmt.Errorf("%w: choose another port with --listen", err)
			}
			defer func() { _ = listener.Close() }()
			n, err := a.join(cmd.Context())
			if err != nil {
				return err
			}
			log := slog.New(slog.NewTextHandler(a.stderr, nil))
			handler := ui.Handler(n, ui.Config{Authorize: dashboardAccess(showValues, allowActions), LoopbackOnly: true, Record: true, Logger: log})
			ctx, stop := agent.ServeHTTP(cmd.Context(), listener, handler, log)
			defer stop()
			url := ui.Link("http://" + listener.Addr().String() + "/")
			if err := a.printLine(map[string]string{"url": url}, "The dashboard is at %s (press Ctrl-C to stop)", url); err != nil {
				return err
			}
			<-ctx.Done()
			if interrupted(ctx) {
				return nil
			}
			return context.Cause(ctx)
		},
	}
	cmd.Flags().StringVar(&listen, "listen", "127.0.0.1:7947", "loopback `host:port`, or a port alone; port 0 picks a free one")
	cmd.Flags().BoolVar(&showValues, "show-values", false, "show values, payloads and error texts")
	cmd.Flags().BoolVar(&allowActions, "allow-actions", false, "allow actions such as revoking a lock or deleting a key")
	return cmd
}

// loopbackAddr reads host:port, :port or a port. It resolves no name, which could lead anywhere.
func loopbackAddr(listen string) (netip.AddrPort, error) {
	if listen = address.Trim(listen); listen != "" && strings.Trim(listen, "0123456789") == "" {
		listen = ":" + listen
	}
	host, port, err := address.HostPort(listen)
	if err != nil {
		return netip.AddrPort{}, err
	}
	if host == "" || strings.EqualFold(host, "localhost") {
		host = "127.0.0.1"
	}
	ip, err := netip.ParseAddr(host)
	if err != nil || !ip.IsLoopback() {
		return netip.AddrPort{}, errors.New(
			"the dashboard has no TLS, so it is served only on loopback: use 127.0.0.1, and an SSH tunnel from other machines")
	}
	return netip.AddrPortFrom(ip, port), nil
}

// dashboardAccess grants a visitor with the key what the flags allow.
func dashboardAccess(showValues, allowActions bool) func(*http.Request, ui.Permission) error {
	return func(r *http.Request, p ui.Permission) error {
		if err := ui.AllowKey(r, p); err != nil {
			return err
		}
		switch {
		case p == ui.View, p == ui.ReadValues && showValues, p == ui.Operate && allowActions:
			return nil
		case p == ui.ReadValues:
			return errors.New("start clatter ui with --show-values")
		}
		return errors.New("start clatter ui with --allow-actions")
	}
}
