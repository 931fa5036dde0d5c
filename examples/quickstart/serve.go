package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/ui"
)

const (
	upTime   = 25 * time.Second // between a restart and the next failure
	downTime = 15 * time.Second
)

// serve serves the dashboard and runs the workload until ctx ends.
func (c *cluster) serve(ctx context.Context, port int) error {
	// The dashboard's node is never killed, so it should not be the leader.
	s, err := c.status(ctx)
	if err != nil {
		return err
	}
	host := c.client([]string{s.Leader})
	listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		return fmt.Errorf("dashboard: %w", err)
	}

	// Everyone who has the printed link may do everything. A real service asks its own login.
	dashboard := ui.Handler(host, ui.Config{Authorize: ui.AllowKey, Record: true})
	server := &http.Server{Handler: dashboard, ReadHeaderTimeout: 10 * time.Second}

	var wg sync.WaitGroup
	defer wg.Wait()
	running, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	wg.Go(func() { stop(server.Serve(listener)) })
	say("serving on %v; Ctrl-C stops", c.addrs())
	say("the dashboard is at %s", ui.Link("http://"+listener.Addr().String()+"/"))

	err = c.failNowAndThen(running, host)
	if ctx.Err() != nil {
		err = nil // Ctrl-C
	}
	return errors.Join(err, server.Close())
}

// failNowAndThen runs the workload on every node, and keeps killing and restarting one of them.
func (c *cluster) failNowAndThen(ctx context.Context, host *node.Node) error {
	stops := make([]func(), len(c.nodes))
	defer func() {
		for _, stop := range stops {
			if stop != nil {
				stop()
			}
		}
	}()
	for round := 0; ; round++ {
		for i := range c.nodes {
			if c.nodes[i] == nil {
				n, err := c.start(ctx, i)
				if err != nil {
					return fmt.Errorf("restart n%d: %w", i+1, err)
				}
				c.nodes[i] = n
				say("%s is restarted", n.Name())
			}
			if stops[i] == nil {
				stops[i] = startWorkload(ctx, c.nodes[i], i)
			}
		}
		if !sleep(ctx, upTime) {
			return context.Cause(ctx)
		}

		i := c.victim(ctx, host, round)
		victim := c.nodes[i]
		say("%s is killed", victim.Name())
		err := victim.Close()
		stops[i]()
		c.nodes[i], stops[i] = nil, nil
		if err != nil {
			return fmt.Errorf("close %s: %w", victim.Name(), err)
		}
		if !sleep(ctx, downTime) {
			return context.Cause(ctx)
		}
	}
}

// victim chooses the Raft leader in every other round, and otherwise the nodes in turn.
func (c *cluster) victim(ctx context.Context, host *node.Node, round int) int {
	i := len(c.nodes) - 1 - round/2%len(c.nodes)
	if s, err := host.Status(ctx); err == nil && round%2 == 0 {
		i = max(0, slices.Index(c.nodes, c.named(s.Leader)))
	}
	if c.nodes[i] == host {
		i = (i + 1) % len(c.nodes)
	}
	return i
}
