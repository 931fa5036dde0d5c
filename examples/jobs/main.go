// Jobs is a service with background jobs: a web server that only submits tasks, and a worker with three
// weighted queues, a schedule and a report of final failures.
//
//	go run ./examples/jobs                             # runs both until Ctrl-C
//	curl -d to=ada@example.com localhost:8080/emails
//	curl -d to=nobody localhost:8080/emails            # fails for good
//	curl -d image=cat.png localhost:8080/thumbnails
//
// In production they are separate processes, which take their settings from the environment:
//
//	CLATTER_DIR=.clatter go run ./examples/jobs worker
//	CLATTER_JOIN=127.0.0.1:7946 go run ./examples/jobs web
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"os"
	"time"

	"github.com/clatter-go/clatter/node"
)

func main() {
	addr := flag.String("http", "localhost:8080", "the web server's `address`")
	work := flag.Duration("work", 200*time.Millisecond, "how long each task takes")
	flag.Parse()
	if err := run(context.Background(), flag.Args(), web{*addr}, worker{*work}); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, args []string, server web, w worker) error {
	if len(args) == 0 {
		return runBoth(ctx, server, w)
	}
	if len(args) > 1 || (args[0] != "web" && args[0] != "worker") {
		return fmt.Errorf("unexpected arguments %q; usage: jobs [flags] [web | worker]", args)
	}
	cfg, err := node.ConfigFromEnv()
	if err != nil {
		return err
	}
	if args[0] == "web" {
		cfg.ClientOnly = true // it connects to the workers, and is no member of their cluster
		return node.Run(ctx, cfg, server.run)
	}
	return node.Run(ctx, cfg, w.functions()...)
}

// runBoth runs a worker that keeps its tasks in memory, and a web server as its client.
func runBoth(ctx context.Context, server web, w worker) error {
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	serve := func(ctx context.Context, n *node.Node) error {
		client, err := node.Start(ctx, node.Config{ClientOnly: true, Join: []string{n.Addr()}, Logger: logger})
		if err != nil {
			return err
		}
		return errors.Join(server.run(ctx, client), client.Close())
	}
	return node.Run(ctx, node.Config{Listen: "127.0.0.1:0", Logger: logger}, append(w.functions(), serve)...)
}
