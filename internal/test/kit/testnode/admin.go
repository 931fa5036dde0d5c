package main

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"time"
)

// leaveTimeout is what an operator allows a node for leaving.
const leaveTimeout = 20 * time.Second

// admin carries out the commands of an operator.
func (c *console) admin(ctx context.Context, what, arg string) error {
	switch what {
	case "remove":
		return c.node.Admin().Remove(ctx, arg)
	case "backup":
		f, err := os.OpenFile(arg, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		return errors.Join(c.node.Admin().Snapshot(ctx, f), f.Sync(), f.Close())
	case "restore":
		f, err := os.Open(arg)
		if err != nil {
			return err
		}
		return errors.Join(c.node.Admin().Restore(ctx, f), f.Close())
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	if what == "decommission" {
		return c.node.Decommission(ctx)
	}
	return c.node.Leave(ctx)
}

// serve serves the node's handler until the process exits, and returns the URL.
func (c *console) serve() (string, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	server := &http.Server{Handler: c.node.Handler(), ReadHeaderTimeout: patience}
	go func() { exit(server.Serve(listener)) }()
	return "http://" + listener.Addr().String(), nil
}
