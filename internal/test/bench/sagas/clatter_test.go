package peers

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

const workersPerNode = 128

// startClatter starts three nodes with disks. Callers take turns among them.
func startClatter(b *testing.B) system {
	var steps []saga.Step[Order]
	for _, name := range stepNames {
		steps = append(steps, saga.Step[Order]{Name: name, Do: func(_ context.Context, _ saga.Call, o *Order) error {
			o.Steps++
			return nil
		}})
	}
	var nodes []*node.Node
	var join []string
	for i := range 3 {
		n, err := node.Start(b.Context(), node.Config{
			Name: fmt.Sprint("n", i), Dir: b.TempDir(), Listen: "127.0.0.1:0", Join: join, Expect: 3,
			Secret: "a secret of the benchmarks", Logger: slog.New(slog.DiscardHandler),
		})
		must(b, err)
		b.Cleanup(func() { must(b, n.Close()) })
		nodes, join = append(nodes, n), append(join, n.Addr())
	}
	ready, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	var sagas []*saga.Saga[Order]
	var workers errgroup.Group
	b.Cleanup(func() { must(b, workers.Wait()) })
	for _, n := range nodes {
		must(b, n.Ready(ready))
		s, err := saga.Open(n, "orders", saga.Config{}, steps...)
		must(b, err)
		workers.Go(func() error { return s.Handle(b.Context(), workqueue.Workers{N: workersPerNode}) })
		sagas = append(sagas, s)
	}
	return func(ctx context.Context, caller int, id string) (Order, error) {
		s := sagas[caller%len(sagas)]
		if err := s.Start(ctx, id, input); err != nil {
			return Order{}, err
		}
		run, err := s.Wait(ctx, id)
		return run.State, err
	}
}
