// Orders runs a saga on three nodes. One order loses its node between the payment and the record of
// it, and another order is declined. Every order is shipped or undone, and nobody pays twice.
//
//	go run ./examples/orders     # ends by itself
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

// Order is the state of a run. A step's changes to it are replicated before the next step begins.
type Order struct {
	Customer string
	Price    int
	Parcel   string
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	if err := run(ctx, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "orders: failed:", err)
		os.Exit(1)
	}
	fmt.Println("orders: ok")
}

func run(ctx context.Context, out io.Writer) (err error) {
	story := log.New(out, "", 0)
	shop := &shop{story: story, stock: 5, balances: map[string]int{"payer": 100, "broke": 10}, calls: map[string]progress{}}
	var workers sync.WaitGroup
	defer workers.Wait()
	nodes, err := cluster(ctx)
	defer func() {
		for _, n := range nodes {
			err = errors.Join(err, n.Close())
		}
	}()
	if err != nil {
		return err
	}

	// The first node that takes a payment hangs before it can record that, and is killed.
	doomed := make(chan int, 1)
	var first sync.Once
	sagas := make([]*saga.Saga[Order], len(nodes))
	for i, n := range nodes {
		charge := func(ctx context.Context, c saga.Call, o *Order) error {
			err := shop.charge(ctx, c, o)
			hang := false
			first.Do(func() { hang = true })
			if hang {
				doomed <- i
				<-ctx.Done()
				return ctx.Err()
			}
			return err
		}
		sagas[i], err = saga.Open(n, "orders", saga.Config{Lease: 3 * time.Second},
			saga.Step[Order]{Name: "reserve", Do: shop.reserve, Undo: shop.release},
			saga.Step[Order]{Name: "charge", Do: charge, Undo: shop.refund},
			saga.Step[Order]{Name: "ship", Do: shop.ship, Final: true},
		)
		if err != nil {
			return err
		}
		workers.Go(func() { _ = sagas[i].Handle(ctx, workqueue.Workers{N: 4}) }) // until its node is closed
	}

	story.Println("order-1 costs 30")
	if err := sagas[0].Start(ctx, "order-1", Order{Customer: "payer", Price: 30}); err != nil {
		return err
	}
	var orders *saga.Saga[Order] // on a node that survives
	select {
	case i := <-doomed:
		story.Println("  its node is killed before it records the payment")
		if err := nodes[i].Close(); err != nil { // without a word to the others
			return err
		}
		orders = sagas[(i+1)%len(sagas)]
	case <-ctx.Done():
		return ctx.Err()
	}
	shipped, err := orders.Wait(ctx, "order-1")
	if err != nil {
		return err
	}
	story.Printf("order-1 is %v: %s", shipped.Status, shipped.State.Parcel)

	story.Println("order-2 costs 30")
	if err := orders.Start(ctx, "order-2", Order{Customer: "broke", Price: 30}); err != nil {
		return err
	}
	declined, err := orders.Wait(ctx, "order-2")
	if err != nil {
		return err
	}
	story.Printf("order-2 is %v: %s", declined.Status, declined.Err)
	story.Println(shop.books())
	return nil
}

// cluster starts three voters on loopback. They keep nothing on disk.
func cluster(ctx context.Context) (nodes []*node.Node, err error) {
	var join []string
	for i := range 3 {
		n, err := node.Start(ctx, node.Config{
			Name: fmt.Sprint("n", i+1), Listen: "127.0.0.1:0", Join: join, Expect: 3, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			return nodes, err
		}
		nodes, join = append(nodes, n), append(join, n.Addr())
	}
	for _, n := range nodes {
		if err := n.Ready(ctx); err != nil {
			return nodes, err
		}
	}
	return nodes, nil
}
