package matrix

import (
	"cmp"
	"context"
	"slices"

	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	row(feature{
		name:     "clients",
		packages: []string{"node"},
		workload: submitFromClient,
		detail:   true,
		drains:   "not-lost",
		promises: promises{
			"not-lost":  "A task runs after Submit on a client has returned nil.",
			"no-effect": "A task that was refused never runs.",
			"result":    "Wait on a client returns the result of a task.",
			"no-member": "A client is not in Members.",
		},
	})
}

// A lightClient is a second process on a host, which has the node's configuration and ClientOnly.
type lightClient struct {
	cfg node.Config
	env seam.Env

	turn chan struct{} // guards node; a mutex would stop the fake time that Start needs
	node *node.Node
}

// client starts the host's client at its first use. It stops with the host's node.
func (p *process) client() (*node.Node, error) {
	c := &p.boot.client
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	if c.node == nil {
		n, err := node.Start(seam.With(p.ctx, c.env), c.cfg)
		if err != nil {
			return nil, err
		}
		c.node = n
		p.atExit(func() { _ = n.Close() }) // the next start shows whether it has freed its address
	}
	return c.node, nil
}

func submitFromClient(name string) program {
	var done tally
	return func(p *process) (step, error) {
		client, err := p.client()
		if err != nil {
			return nil, err
		}
		q, err := workqueue.Open[string](client, name, workqueue.Config{})
		if err != nil {
			return nil, err
		}
		worker, err := workqueue.Open[string](p.Node, name, workqueue.Config{})
		if err != nil {
			return nil, err
		}
		p.serve(func(ctx context.Context) error {
			return worker.Handle(ctx, func(_ context.Context, t *workqueue.Task[string]) error {
				done.add(t.Payload)
				return t.SetResult(t.Payload)
			}, workqueue.Workers{N: 1})
		})
		return func(ctx context.Context, c *call) error {
			listed := slices.ContainsFunc(slices.Collect(p.Members()), func(m membership.Member) bool { return m.Name == client.Name() })
			c.check("no-member", !listed, "%s lists %s", p.Name(), client.Name())
			id, err := q.Submit(ctx, c.id)
			if noEffect(err) {
				c.eventually("no-effect", func(context.Context, *node.Node) error { return want(done.get(c.id) == 0, "it ran after: %v", err) })
			}
			if err != nil {
				return err
			}
			c.eventually("not-lost", done.has(c.id))
			result, waitErr := waitFor(ctx, c, q, id)
			var echo string
			c.check("result", waitErr != nil || cmp.Or(result.Into(&echo), want(echo == c.id, "another payload")) == nil, "%+v", result)
			return waitErr
		}, nil
	}
}
