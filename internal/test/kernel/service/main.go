//go:build procedures

// Service is the program that each node runs in the guest of .ci/kernels. It starts a node from the environment,
// and answers the cases' requests at the address in the variable HTTP.
// If SHORT_LOG is set, the node takes snapshots and begins new segments every few seconds under load.
package main

import (
	"context"
	"log"
	"net/http"
	"os"
	"sync"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/node"
)

type service struct {
	life    context.Context // ends when the node stops
	node    *node.Node
	writers sync.WaitGroup

	mu    sync.Mutex
	holds map[string]*lock.Hold
}

func main() {
	if err := run(); err != nil {
		log.Fatal("EXIT ", err)
	}
}

func run() error {
	cfg, err := node.ConfigFromEnv()
	if err != nil {
		return err
	}

	ctx := context.Background()
	if os.Getenv("SHORT_LOG") != "" {
		ctx = seam.With(ctx, seam.Env{Retain: seam.Retention{Entries: 200, Snapshot: 512 << 10, Trail: 128 << 10, Keep: 1 << 20}})
	}
	return node.Run(ctx, cfg, serve)
}

func serve(ctx context.Context, n *node.Node) error {
	life, cancel := context.WithCancel(ctx)
	s := &service{life: life, node: n, holds: map[string]*lock.Hold{}}
	defer s.writers.Wait()
	defer cancel()

	return n.ListenAndServe(life, &http.Server{Addr: os.Getenv("HTTP"), Handler: s.routes()})
}
