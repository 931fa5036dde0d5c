package peers

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

const onDisk, inMemory = true, false

// clatterQueue is the handles that the nodes have on one queue.
type clatterQueue []*workqueue.Queue[[]byte]

func clatterWith(disk bool) starter {
	return func(b *testing.B, work func()) queue {
		var q clatterQueue
		for _, n := range cluster(b, replicas, disk) {
			q = append(q, handle(b, n, workqueue.Config{Lease: time.Minute}, *handlers/replicas, work))
		}
		return q
	}
}

func (q clatterQueue) submit(ctx context.Context, caller, n int) error {
	at := q[caller%len(q)]
	if n == 1 {
		_, err := at.Submit(ctx, payload)
		return err
	}
	_, err := at.SubmitAll(ctx, func(yield func([]byte, []workqueue.TaskOption) bool) {
		for i := 0; i < n && yield(payload, nil); i++ {
		}
	})
	return err
}

func (q clatterQueue) finished(ctx context.Context) (bool, error) {
	s, err := q[0].Stats(ctx)
	return s.Ready+s.Scheduled+s.Waiting+s.Running+s.Retry == 0, err
}

// cluster starts nodes on real sockets.
func cluster(b *testing.B, size int, disk bool) []*node.Node {
	var addrs []string
	for _, port := range ports(b, size) {
		addrs = append(addrs, fmt.Sprint(host, ":", port))
	}
	ctx, cancel := context.WithTimeout(b.Context(), patience)
	defer cancel()
	nodes := make([]*node.Node, size)
	var all errgroup.Group
	for i, addr := range addrs {
		cfg := node.Config{
			Name: fmt.Sprint("n", i), Cluster: "peers", Listen: addr, Join: addrs, Expect: size,
			Secret: "a secret of the benchmarks", SessionTTL: time.Minute, Logger: slog.New(slog.DiscardHandler),
		}
		if disk {
			cfg.Dir = b.TempDir()
		}
		all.Go(func() (err error) {
			if nodes[i], err = node.Start(ctx, cfg); err != nil {
				return err
			}
			b.Cleanup(func() { require.NoError(b, nodes[i].Close()) })
			return nodes[i].Ready(ctx)
		})
	}
	require.NoError(b, all.Wait())
	return nodes
}

// handle opens the queue on a node, and works at it there for as long as b runs.
func handle(b *testing.B, n *node.Node, cfg workqueue.Config, workers int, work func()) *workqueue.Queue[[]byte] {
	q, err := workqueue.Open[[]byte](n, "tasks", cfg)
	require.NoError(b, err)
	handler := func(context.Context, *workqueue.Task[[]byte]) error { work(); return nil }
	var crew errgroup.Group
	crew.Go(func() error { return q.Handle(b.Context(), handler, workqueue.Workers{N: workers}) })
	b.Cleanup(func() { require.NoError(b, crew.Wait()) })
	return q
}
