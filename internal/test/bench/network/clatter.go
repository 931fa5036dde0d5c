package main

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// clatterNode has the default timings.
type clatterNode struct {
	node *node.Node

	mu     sync.Mutex
	queues map[string]*workqueue.Queue[[]byte]
}

func startClatter(ctx context.Context, s setup) (system, error) {
	cfg := node.Config{
		Name: hostName(s.Host), Listen: hostIP(s.Host) + ":7946", Dir: filepath.Join(s.Dir, hostName(s.Host)),
		Secret: "the secret of the benchmark", Voters: voters, NonVoter: s.Host == noReplica,
		Logger: slog.New(slog.DiscardHandler),
	}
	for host := range voters {
		cfg.Join = append(cfg.Join, hostIP(host)+":7946")
	}
	if !cfg.NonVoter {
		cfg.Expect = voters
	}
	if s.Variant == overTCP {
		cfg.TCP = node.TCPAlways
	}

	n, err := node.Start(ctx, cfg)
	return &clatterNode{node: n, queues: map[string]*workqueue.Queue[[]byte]{}}, err
}

func (c *clatterNode) put(ctx context.Context, key string, value []byte) error {
	_, err := c.node.KV("").Put(ctx, key, value)
	return err
}

func (c *clatterNode) get(ctx context.Context, key string) error {
	_, err := c.node.KV("").Get(ctx, key)
	return err
}

func (c *clatterNode) lock(ctx context.Context, name string) (lease, error) {
	h, err := c.node.Mutex(name).Lock(ctx)
	if err != nil {
		return lease{}, err
	}
	return lease{unlock: h.Unlock, lost: h.Context().Done()}, nil
}

func (c *clatterNode) queue(name string) (*workqueue.Queue[[]byte], error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var err error
	if c.queues[name] == nil {
		c.queues[name], err = workqueue.Open[[]byte](c.node, name, workqueue.Config{})
	}
	return c.queues[name], err
}

func (c *clatterNode) submit(ctx context.Context, queue string, payload []byte) error {
	q, err := c.queue(queue)
	if err == nil {
		_, err = q.Submit(ctx, payload)
	}
	return err
}

func (c *clatterNode) work(ctx context.Context, queue string, workers int, handle func([]byte)) error {
	q, err := c.queue(queue)
	if err != nil {
		return err
	}
	return q.Handle(ctx, func(_ context.Context, t *workqueue.Task[[]byte]) error {
		handle(t.Payload)
		return nil
	}, workqueue.Workers{N: workers})
}

func (c *clatterNode) yield(ctx context.Context) error {
	status, err := c.node.Status(ctx)
	switch {
	case err != nil || status.Leader == hostName(leader):
		return err
	case status.Leader == c.node.Name():
		return c.node.Admin().Transfer(ctx, hostName(leader))
	}
	return fmt.Errorf("the leader is %q", status.Leader)
}
