package main

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/bench/busy/host"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// member is a clatter node. It uses only the API of release 9b500a6, so that it builds against that too.
type member struct {
	node  *node.Node
	queue *workqueue.Queue[int]
}

func startClatter(ctx context.Context, o host.Order, log *slog.Logger) (host.System, error) {
	name := host.Name(o.Number)
	address := func(number int) string { return fmt.Sprint("127.0.0.1:", o.Port+number) }
	cfg := node.Config{Name: name, Dir: filepath.Join(o.Dir, name), Listen: address(o.Number), Voters: o.Voters, Logger: log}
	for i := range o.Voters {
		cfg.Join = append(cfg.Join, address(i))
	}
	cfg.NonVoter = o.Number >= o.Voters
	if !cfg.NonVoter {
		cfg.Expect = o.Voters
	}
	if o.WAN {
		cfg.Pace = node.WAN
	}
	n, err := node.Start(ctx, cfg)
	if err != nil {
		return nil, err
	}
	if err := n.Ready(ctx); err != nil {
		return nil, err
	}
	q, err := workqueue.Open[int](n, "queue-"+name, workqueue.Config{})
	if err != nil {
		return nil, err
	}
	_, err = q.Submit(ctx, 0)
	return member{n, q}, err
}

func (m member) Holds() []host.Hold {
	return []host.Hold{
		{Name: "lock", Do: func(ctx context.Context, held func(context.Context) error) error {
			return m.node.Mutex("lock-"+m.node.Name()).Do(ctx, func(ctx context.Context, _ *lock.Hold) error { return held(ctx) })
		}},
		{Name: "leadership", Do: func(ctx context.Context, held func(context.Context) error) error {
			return m.node.Election("election-"+m.node.Name()).Keep(ctx, func(ctx context.Context, _ *election.Leadership) error { return held(ctx) })
		}},
		{Name: "task", Task: true, Do: func(ctx context.Context, held func(context.Context) error) error {
			return m.queue.Handle(ctx, func(ctx context.Context, _ *workqueue.Task[int]) error { return held(ctx) }, workqueue.Workers{N: 1})
		}},
	}
}

func (m member) Put(ctx context.Context) error {
	_, err := m.node.KV("busy/").Put(ctx, m.node.Name(), []byte("x"))
	return err
}

func (m member) Leader(ctx context.Context) (string, uint64, error) {
	s, err := m.node.Status(ctx)
	return s.Leader, s.Term, err
}

func (m member) Transfer(ctx context.Context, to string) error {
	return m.node.Admin().Transfer(ctx, to)
}
