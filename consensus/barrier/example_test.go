package barrier_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
)

// alone starts a cluster of one on loopback; a real one sets Listen, Join, Expect and Secret.
func alone(ctx context.Context) *node.Node {
	n, err := node.Start(ctx, node.Config{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		log.Fatal(err)
	}
	return n
}

// A switch of versions waits until three shards are migrated.
func ExampleLatch() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n := alone(ctx)
	defer n.Close()

	for shard := range 3 {
		go func() {
			err := n.Latch("migration 12", 3).CountDown(ctx, kv.OnceKey(fmt.Sprint("migration 12, shard ", shard)))
			if err != nil {
				log.Print(err)
			}
		}()
	}
	fmt.Println(n.Latch("migration 12", 3).Wait(ctx))
	// Output:
	// <nil>
}

// A load test begins on all machines at once.
func ExampleBarrier() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n := alone(ctx)
	defer n.Close()

	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() {
			b := n.Barrier("load test", 2)
			run, err := b.Enter(ctx)
			fmt.Println("run", run, err)
			if err = b.Leave(ctx); err != nil {
				log.Print(err)
			}
		})
	}
	wg.Wait()
	// Output:
	// run 1 <nil>
	// run 1 <nil>
}
