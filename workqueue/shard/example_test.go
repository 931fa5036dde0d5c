package shard_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"log/slog"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue/shard"
)

func startNode() *node.Node {
	n, err := node.Start(context.Background(), node.Config{Name: "a", Listen: "127.0.0.1:0", Expect: 1, Secret: rand.Text(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		log.Fatal(err)
	}
	return n
}

// A checkpoint passes from one owner to the next. Here both are the same node.
func Example() {
	n := startNode()
	defer func() { _ = n.Close() }()
	tenants, err := shard.Open(n, "tenants", shard.Config{Named: true})
	if err == nil {
		err = tenants.Add(context.Background(), "acme")
	}
	for i := 0; i < 2 && err == nil; i++ {
		ctx, stop := context.WithCancel(context.Background())
		err = tenants.Run(ctx, func(ctx context.Context, s *shard.Shard) error {
			cursor, err := s.LastCheckpoint(ctx)
			if err != nil {
				return err
			}
			fmt.Printf("%s starts at %q\n", s.Name(), cursor)
			stop()
			<-ctx.Done() // a real function works until then
			return s.Checkpoint(context.WithoutCancel(ctx), []byte("page 7"))
		})
		stop()
	}
	fmt.Println(err)
	// Output:
	// acme starts at ""
	// acme starts at "page 7"
	// <nil>
}

func ExampleGroup_Owner() {
	n := startNode()
	defer func() { _ = n.Close() }()
	customers, err := shard.Open(n, "customers", shard.Config{Count: 16, Addr: ":8080"})
	ctx := context.Background()
	if err != nil || n.Ready(ctx) != nil {
		return
	}
	go func() {
		_ = customers.Run(ctx, func(ctx context.Context, _ *shard.Shard) error { <-ctx.Done(); return nil })
	}()
	owner, err := customers.Owner(ctx, customers.Of("customer-42"))
	fmt.Println(owner.Node, owner.Addr, err)
	// Output: a 127.0.0.1:8080 <nil>
}
